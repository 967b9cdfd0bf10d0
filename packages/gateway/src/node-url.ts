/** Converts between znode paths and URL paths. */
import { pathProblem } from "@vivarium/core/protocol";
import type { HttpExchange } from "./http/http-exchange.ts";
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
 * @throws Problem 400 if the path is invalid. Only a read may omit the root's slash, because an empty path is often an
 * unset variable.
 */
export function pathOf(rest: string, { isRead }: { isRead: boolean }): string {
  if (rest === "" && isRead) return "/";
  const path = decodeURIComponent(rest);
  checkPath(path);
  return path;
}

/**
 * Validates a znode path.
 * @throws Problem 400
 */
export function checkPath(path: string, subject = "The path"): void {
  const problem = pathProblem(path);
  if (problem === undefined) return;
  throw new Problem(400, `${subject} is invalid: ${problem}.`, { members: { code: "BADARGUMENTS" } });
}

/** The maximum depth of a path whose missing parents the gateway creates. */
const MAX_CREATED_DEPTH = 128;

/**
 * Charges the creation of a path's parents to the request. Each level takes a ZooKeeper request with the whole path, so
 * the cost is quadratic in the depth.
 * @throws Problem 400 if the path is too deep, or 503
 */
export function reserveForParents(path: string, exchange: Pick<HttpExchange, "reserveMemory">): void {
  const depth = path.split("/").length - 1;
  if (depth > MAX_CREATED_DEPTH) {
    const detail = `The path has ${depth} levels, and a request that creates missing parents may have ${MAX_CREATED_DEPTH}. Use a shorter path, or create the nodes one at a time.`;
    throw new Problem(400, detail);
  }
  exchange.reserveMemory(2 * depth * path.length);
}

const nameCharacter = "\\u0020-\\u002d\\u0030-\\u007e\\u00a0-\\ud7ff\\uf900-\\uffef";
/** A znode name, which must not be empty, "." or "..". */
const name = `(\\.{0,2}[${nameCharacter}][${nameCharacter}.]*|\\.{3,}[${nameCharacter}.]*)`;
/** Path patterns for the OpenAPI document only. `pathProblem` validates paths, with better error messages. */
export const NODE_PATH = {
  belowRoot: `^(/${name})+$`,
  withoutSlash: `^(${name}(/${name})*)?$`,
  prefix: `^[${nameCharacter}.]*$`,
};
