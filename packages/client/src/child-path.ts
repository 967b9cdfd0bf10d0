/**
 * Joins a parent path and a child name. Use it for untrusted names, because it prevents path traversal.
 * @throws TypeError if `name` is empty, "." or "..", or contains "/".
 * @example
 * await zk.create(childPath("/users", "alice"));
 */
export function childPath(parent: string, name: string): string {
  if (name === "" || name === "." || name === ".." || name.includes("/")) {
    throw new TypeError(
      `invalid child name "${name}" under ${parent}: it must not be empty, "." or "..", or contain "/"`,
    );
  }
  return `${parent === "/" ? "" : parent}/${name}`;
}
