// Customizes TypeDoc's default theme: pages keep their paths, docs/README.md defines the navigation, the search indexes
// sections, and Mermaid diagrams are rendered.
import { DefaultTheme, DocumentReflection, IndexEvent, JSX, KindRouter, PageEvent, Slugger } from "typedoc";
import { urlOf } from "./documents.mjs";
import { allPages, contents, read, sectionsOf, titleOf } from "./pages.mjs";

/** The search weight of a page section relative to an API name. */
const PAGE_BOOST = 4;

/** A page, or a section of a page, with an explicit URL. */
export class Page extends DocumentReflection {
  constructor({ path, title, text, url = urlOf(path) }, parent) {
    super(title, parent, [{ kind: "text", text }], {});
    Object.assign(this, { path, text, url, relevanceBoost: PAGE_BOOST });
  }

  sections() {
    const slugger = new Slugger({ lowercase: true });
    slugger.slug(this.name);
    return sectionsOf(this.text).map(({ heading, text }) => {
      const title = heading === "" ? this.name : `${this.name} › ${heading.replaceAll("`", "")}`;
      const url = heading === "" ? this.url : `${this.url}#${slugger.slug(heading)}`;
      return new Page({ path: this.path, title, text, url }, this.parent);
    });
  }
}

export class Router extends KindRouter {
  getIdealBaseName(target) {
    return target instanceof Page ? target.url.replace(/\.html$/, "") : `api/${super.getIdealBaseName(target)}`;
  }

  getFullUrl(target) {
    return target instanceof Page ? target.url : super.getFullUrl(target);
  }
}

/**
 * Builds the navigation from docs/README.md. Pages in docs/recipes/ nest under docs/recipes/index.md. Unlisted pages come
 * last.
 */
function navigationOfPages() {
  const groups = contents();
  const listed = ["README.md", "docs/README.md", ...groups.flatMap(({ entries }) => entries.map(({ path }) => path))];
  const others = allPages().filter((path) => !listed.includes(path));
  const parentOf = (path) => path.replace(/\/[^/]*$/, ".md");
  const entry = ({ path, text = titleOf(read(path)) ?? path }) => {
    const children = others.filter((other) => other !== path && parentOf(other) === path).map(unnamed);
    return { text, path: urlOf(path), ...(children.length > 0 && { children }) };
  };
  const unnamed = (path) => entry({ path });
  return [
    ...groups.map(({ heading, entries }) => ({ text: heading, children: entries.map(entry) })),
    ...others.filter((path) => !listed.includes(parentOf(path))).map(unnamed),
  ];
}

export class Theme extends DefaultTheme {
  constructor(renderer) {
    super(renderer);
    renderer.on(IndexEvent.PREPARE_INDEX, (event) => {
      event.searchResults = event.searchResults.flatMap((result) => {
        if (result instanceof Page) return result.path.endsWith(".md") ? result.sections() : [];
        return result.inheritedFrom === undefined ? [result] : [];
      });
    });
    renderer.hooks.on("body.end", ({ page, relativeURL }) => {
      if (!page.model.text?.includes("```mermaid")) return null;
      const script = (name) => JSX.createElement("script", { src: relativeURL(`assets/${name}`) });
      return JSX.createElement(JSX.Fragment, null, script("mermaid.js"), script("charts.js"));
    });
    // Markdown requires a header row in every table. Remove the empty ones.
    renderer.on(PageEvent.END, (page) => {
      page.contents = page.contents.replace(/<thead>\s*<tr>(\s*<th><\/th>)+\s*<\/tr>\s*<\/thead>/g, "");
    });
  }

  buildNavigation(project) {
    const api = super
      .buildNavigation(project)
      .flatMap((entry) => (entry.path === undefined ? entry.children : [entry]))
      .filter(({ path }) => path?.startsWith("api/"));
    return [...navigationOfPages(), { text: "API reference", children: api }];
  }
}
