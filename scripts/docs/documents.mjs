// Collects the site's content other than the API reference: the Markdown pages and every file that they link to, so
// that the site works offline. Paths are preserved: docs/operations/tls.md becomes docs/tls.html, and examples/presence.mjs
// becomes examples/presence.mjs.html.
import { execFileSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { root } from "../setup.mjs";
import { allPages, read, targetOf, titleOf, withLinks } from "./pages.mjs";

const isPicture = (path) => /\.(png|svg|jpg|gif)$/.test(path);
const languages = { ".mjs": "js", ".ts": "ts", ".yml": "yaml", ".yaml": "yaml" };

/** Returns the site URL of a repository file. */
export function urlOf(path) {
  if (isPicture(path)) return path;
  return `${path.replace(/README\.md$/, "index").replace(/\.md$/, "")}.html`;
}

/** Returns a page unchanged, a folder as a list of links, and any other file as a code block. */
function markdownOf(path) {
  if (path.endsWith(".md")) return read(path);
  if (!statSync(join(root, path)).isDirectory())
    return `# ${path}\n\n\`\`\`\`${languages[posix.extname(path)] ?? "text"}\n${read(path).trimEnd()}\n\`\`\`\`\n`;
  const files = execFileSync("git", ["ls-files"], { cwd: join(root, path), encoding: "utf8" });
  return `# ${path}\n\n${files.replace(/^.+$/gm, (file) => `- [${file}](${posix.basename(path)}/${file})`)}`;
}

/**
 * @param {Map<string, string>} overrides Site URLs for files that are not rendered as documents.
 * @returns {{documents: {path: string, title: string, text: string}[], pictures: string[]}} Links are rewritten for the
 *   site.
 */
export function collectDocuments(overrides) {
  const paths = new Set(allPages());
  const documents = [];
  // Linked files are added to the set during the iteration.
  for (const path of paths) {
    if (isPicture(path)) continue;
    const text = withLinks(markdownOf(path), (link) => {
      const target = targetOf(path, link);
      // The link check reports missing files later, with the page that links to them.
      if (!overrides.has(target) && existsSync(join(root, target))) paths.add(target);
      return posix.relative(posix.dirname(path), overrides.get(target) ?? urlOf(target));
    });
    documents.push({ path, title: titleOf(text) ?? path, text });
  }
  return { documents, pictures: [...paths].filter(isPicture) };
}
