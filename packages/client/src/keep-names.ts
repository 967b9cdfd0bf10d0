/**
 * Sets the `name` of each class to its key. A minifier renames classes but not the keys of an object, and an error takes
 * its `name` from its class.
 */
export function keepNames(classes: Readonly<Record<string, new (...args: never[]) => Error>>): void {
  for (const [name, errorClass] of Object.entries(classes)) Object.defineProperty(errorClass, "name", { value: name });
}
