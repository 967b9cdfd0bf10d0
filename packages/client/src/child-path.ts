// biome-ignore-all lint/complexity/noArguments: surplus arguments must be rejected.
import { STRING } from "./known-options.ts";
import { argumentError, pathCallError, signature, throwIfError } from "./signatures.ts";

const CHILD_PATH = signature('childPath("/users", "alice")', 2);

/**
 * Joins a parent path and a child name. Use it for untrusted names, because it prevents path traversal.
 * @throws TypeError if `name` is empty, "." or "..", or contains "/".
 * @example
 * await zk.create(childPath("/users", "alice"));
 */
export function childPath(parent: string, name: string): string {
  throwIfError(pathCallError(CHILD_PATH, arguments.length, parent));
  throwIfError(argumentError(CHILD_PATH, "the name", name, STRING));
  if (name === "" || name === "." || name === ".." || name.includes("/")) {
    throw new TypeError(
      `invalid child name "${name}" under ${parent}: it must not be empty, "." or "..", or contain "/"`,
    );
  }
  return `${parent === "/" ? "" : parent}/${name}`;
}
