/** Converts between znode paths and URL paths. */
import { Problem } from "./problem.ts";

/** Returns the URL path of a znode, percent-encoding each name. */
export function nodeUrl(prefix: string, path: string): string {
  return path === "/" ? `${prefix}/` : prefix + path.split("/").map(encodeURIComponent).join("/");
}

export function childOf(path: string, name: string): string {
  return `${path === "/" ? "" : path}/${name}`;
}

/**
 * Decodes the part of a URL path after the route's prefix. %2F is accepted as a slash, because no znode name contains
 * one.
 */
export function pathOf(rest: string): string {
  if (rest === "") return "/";
  if (!rest.includes("%")) return rest;
  try {
    return decodeURIComponent(rest);
  } catch {
    throw new Problem(
      400,
      "The URL has invalid percent-encoding: write % as %25, and encode other characters as UTF-8.",
    );
  }
}

const nameCharacter = "\\u0020-\\u002d\\u0030-\\u007e\\u00a0-\\ud7ff\\uf900-\\uffef";
/** A znode name, which must not be empty, "." or "..". */
const name = `(\\.{0,2}[${nameCharacter}][${nameCharacter}.]*|\\.{3,}[${nameCharacter}.]*)`;
/** Path patterns for the OpenAPI document only. The ZooKeeper client validates paths, with better error messages. */
export const NODE_PATH = {
  belowRoot: `^(/${name})+$`,
  withoutSlash: `^${name}(/${name})*$`,
  prefix: `^[${nameCharacter}.]*$`,
};
