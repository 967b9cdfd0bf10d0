import type { Override } from "./parse-config.ts";

/**
 * Converts the settings that an application passes as an object, such as `{ tickTime: 500 }`.
 * @param option The name of the option that holds the object.
 * @param keyOf Returns what a `ConfigProblem` calls a setting.
 * @throws TypeError if `settings` is not a plain object of strings, numbers and booleans
 */
export function overridesOf(option: string, settings: unknown, keyOf = (name: string) => name): Override[] {
  if (Object.prototype.toString.call(settings) !== "[object Object]") {
    throw new TypeError(`${option} must be an object, such as { tickTime: 500 }`);
  }
  return Object.entries(settings as object).map(([name, value]) => {
    if (!["string", "number", "boolean"].includes(typeof value)) {
      const actual = value === null ? "null" : typeof value;
      throw new TypeError(`${option}["${name}"] must be a string, a number or a boolean, but is ${actual}`);
    }
    return { name, value: String(value), option: keyOf(name) };
  });
}
