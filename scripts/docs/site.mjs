// Builds the documentation site with TypeDoc. The site includes the pages and the API reference, and can be read and
// searched offline. TypeDoc reads the compiled declarations with a separate TypeScript version, because TypeScript 7
// has no JavaScript API.
import { cpSync } from "node:fs";
import { join } from "node:path";
import { Application, Converter, OptionDefaults, TSConfigReader } from "typedoc";
import { root } from "../setup.mjs";
import { collectDocuments } from "./documents.mjs";
import { read } from "./pages.mjs";
import { Page, Router, Theme } from "./theme.mjs";

const here = join(root, "scripts", "docs");

/** The packages in the API reference. */
const packages = ["client", "recipes", "testkit"];
const entryPoints = packages.flatMap((name) => {
  const { exports } = JSON.parse(read(`packages/${name}/package.json`));
  return Object.entries(exports)
    .filter(([subpath]) => subpath !== "./internal")
    .map(([, { types }]) => join(root, "packages", name, types));
});

const options = {
  name: "Vivarium",
  entryPoints,
  tsconfig: join(here, "tsconfig.json"),
  readme: "none",
  theme: "vivarium",
  router: "vivarium",
  customCss: join(here, "assets", "site.css"),
  navigation: { includeFolders: false, includeGroups: true },
  headings: { readme: false, document: false },
  searchInComments: true,
  searchInDocuments: true,
  highlightLanguages: [
    ...OptionDefaults.highlightLanguages,
    ..."c go ini java perl python rust toml yaml docker".split(" "),
  ],
  ignoredHighlightLanguages: ["mermaid"],
  markdownItOptions: { linkify: false },
  // TypeDoc would highlight a block without a language as TypeScript.
  markdownItLoader: (parser) =>
    parser.core.ruler.push("plain", ({ tokens }) => {
      for (const token of tokens) if (token.type === "fence") token.info ||= "text";
    }),
  excludeExternals: true,
  excludeInternal: true,
  excludeProtected: true,
  disableSources: true,
  includeHierarchySummary: false,
  visibilityFilters: {},
  sortEntryPoints: false,
  skipErrorChecking: true,
  validation: { notExported: false },
  logLevel: "Warn",
};

/**
 * Builds the site in `folder`, which is emptied first.
 *
 * @returns {Promise<string[]>} The problems found.
 */
export async function buildSite(folder) {
  const app = await Application.bootstrap(options, [new TSConfigReader()]);
  app.renderer.defineTheme("vivarium", Theme);
  app.renderer.defineRouter("vivarium", Router);
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    for (const module of project.children) module.name = `@vivarium/${module.name.replace("/dist", "")}`;
    // A protocol record is both a type and a codec with the same name. Only the type is public.
    for (const reflection of Object.values(project.reflections))
      if (reflection.type?.name === "RecordCodec") project.removeReflection(reflection);
  });
  const project = await app.convert();
  if (project === undefined) return ["TypeDoc could not read the declarations: see above"];

  // A link to a package's entry point leads to its API reference.
  const entryPointUrls = packages.map((name) => [
    `packages/${name}/src/index.ts`,
    `api/modules/_vivarium_${name}.html`,
  ]);
  const { documents, pictures } = collectDocuments(new Map(entryPointUrls));
  for (const document of documents) {
    const page = new Page(document, project);
    if (document.path === "README.md") project.readme = page.content;
    else project.addChild(page);
  }
  app.validate(project);
  await app.generateDocs(project, folder);

  for (const picture of pictures) cpSync(join(root, picture), join(folder, picture));
  cpSync(join(here, "assets", "charts.js"), join(folder, "assets", "charts.js"));
  cpSync(join(here, "node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js"), join(folder, "assets", "mermaid.js"));
  return app.logger.hasErrors() || app.logger.hasWarnings() ? ["TypeDoc reported warnings or errors: see above"] : [];
}
