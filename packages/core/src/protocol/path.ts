/**
 * Validation of znode paths, which differs by operation. Creates and writes apply all of {@link pathProblem}. Deletes
 * only require a slash and no NUL. Reads do not validate the path.
 *
 * @see PathUtils, PrepRequestProcessor
 */

/** Nodes that exist in every tree and cannot be deleted. */
export const PROC_PATH = "/zookeeper";
export const QUOTA_PATH = "/zookeeper/quota";
export const CONFIG_PATH = "/zookeeper/config";
/** The node that holds the access control roles, a Vivarium extension. It exists only if an operator has created it. */
export const ROLES_PATH = "/zookeeper/roles";

export function isSpecialPath(path: string): boolean {
  return path === "/" || path === PROC_PATH || path === QUOTA_PATH || path === CONFIG_PATH;
}

/**
 * Whether a node name or path is that of a short-lived node with which the recipes commit a write: a marker, or a part of a
 * queue of writers. It is defined here because the console needs it in a browser.
 */
export function isMarker(nameOrPath: string): boolean {
  return /(^|\/)_vivarium-[0-9a-f]{32}\.(journal|waiters(\/[^/]+)?)$/.test(nameOrPath);
}

/** Validates a path. Returns a readable description of the problem, or undefined if the path is valid. */
export function pathProblem(path: string): string | undefined {
  if (path.length === 0) return "a path must not be empty";
  if (path.charCodeAt(0) !== SLASH) return "a path must start with /";
  if (path.length === 1) return undefined;
  if (path.charCodeAt(path.length - 1) === SLASH) return "a path must not end with /";
  let start = 1;
  for (let i = 1; i <= path.length; i++) {
    const unit = i === path.length ? SLASH : path.charCodeAt(i);
    if (unit === SLASH) {
      const size = i - start;
      if (size === 0) return `an empty name before offset ${i}`;
      if (size === 1 && path.charCodeAt(start) === DOT) return "relative paths (.) are not allowed";
      if (size === 2 && path.charCodeAt(start) === DOT && path.charCodeAt(start + 1) === DOT) {
        return "relative paths (..) are not allowed";
      }
      start = i + 1;
    } else if (isForbiddenUnit(unit)) {
      return `the character U+${unit.toString(16).padStart(4, "0")} at offset ${i} is not allowed`;
    }
  }
  return undefined;
}

const SLASH = 0x2f;
const DOT = 0x2e;

function isForbiddenUnit(unit: number): boolean {
  if (unit > 0x1f && unit < 0x7f) return false;
  return (
    unit <= 0x1f ||
    (unit >= 0x7f && unit <= 0x9f) ||
    (unit >= 0xd800 && unit <= 0xf8ff) ||
    (unit >= 0xfff0 && unit <= 0xffff)
  );
}

/** Returns the path of a node's parent. For "/x", and for the root itself, it returns "/". */
export function parentOf(path: string): string {
  return parentPath(path) || "/";
}

/** Like {@link parentOf}, but returns "" for the root, as the data tree and relative paths name it. */
export function parentPath(path: string): string {
  return path.slice(0, path.lastIndexOf("/"));
}

/** Returns the last segment of a path. */
export function baseName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}
