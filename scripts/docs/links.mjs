// Checks that every link in the built site points to an existing file and anchor. External links are not followed, but
// external scripts, styles and images are errors.
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** @returns {string[]} The broken links, each with its page. */
export function brokenLinks(site) {
  const names = readdirSync(site, { recursive: true }).filter((name) => name.endsWith(".html"));
  const pages = new Map(names.map((name) => [name, readFileSync(join(site, name), "utf8")]));

  function problemOf(page, tag, link) {
    if (/^([a-z]+:|\/\/)/.test(link)) return tag === "a" ? undefined : "is an external resource";
    const [, file, anchor] = /^([^?#]*)[^#]*#?(.*)$/.exec(decodeURI(link));
    const target = file === "" ? page : join(dirname(page), file);
    if (target.startsWith("..") || !existsSync(join(site, target))) return "is not on the site";
    if (anchor !== "" && pages.get(target)?.includes(` id="${anchor}"`) === false) return "points to a missing anchor";
    return undefined;
  }

  return [...pages].flatMap(([page, html]) =>
    [...html.matchAll(/<(a|img|script|link)\b[^>]*? (?:href|src)="([^"]*)"/g)].flatMap(([, tag, link]) => {
      const problem = problemOf(page, tag, link);
      return problem === undefined ? [] : [`${page}: ${link} ${problem}`];
    }),
  );
}
