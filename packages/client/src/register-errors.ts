type ErrorClass = new (...args: never[]) => Error;

/**
 * Makes error classes recognizable in a bundled application. Call it for every exported error class.
 *
 * - It sets the `name` of each class to its key. A minifier renames classes but not the keys of an object, and an error
 *   takes its `name` from its class.
 * - It makes `instanceof` also accept the errors of the same class in another copy of the package. Copies of different
 *   versions find each other by the key, so a key must never change, and must be unique among all Vivarium packages.
 */
export function registerErrors(classes: Readonly<Record<string, ErrorClass>>): void {
  for (const [name, errorClass] of Object.entries(classes)) {
    const brand = Symbol.for(`vivarium.error.${name}`);
    Object.defineProperty(errorClass, "name", { value: name });
    Object.defineProperty(errorClass.prototype, brand, { value: true });
    Object.defineProperty(errorClass, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        // An application's subclass inherits this method, but must not match the other errors of its base class.
        if (this !== errorClass) return Function.prototype[Symbol.hasInstance].call(this, value);
        return typeof value === "object" && value !== null && Object.getPrototypeOf(value)?.[brand] === true;
      },
    });
  }
}
