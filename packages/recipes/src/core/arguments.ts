/** Run-time checks of the arguments that plain JavaScript passes to recipes. Each throws a TypeError. */
import { inspect } from "node:util";
import type { DataCodec, ZooKeeper } from "@vivarium/client";
import { pathProblem } from "@vivarium/client/internal";

/** Formats a value for an error message. */
export function describeValue(value: unknown): string {
  return inspect(value, { depth: -1, maxStringLength: 80 });
}

/**
 * Checks the first two arguments of a recipe.
 * @param recipe A class such as "Barrier", or a function such as "changes".
 */
export function checkRecipeArguments(recipe: string, zk: unknown, path: unknown): void {
  const example = `${/^[a-z]/.test(recipe) ? "" : "new "}${recipe}(zk, "/path")`;
  if (typeof (zk as Partial<ZooKeeper> | null | undefined)?.onSessionEvent !== "function") {
    const actual = zk instanceof Promise ? "a promise (is an await missing?)" : describeValue(zk);
    throw new TypeError(`${recipe}: the first argument is ${actual}; expected a ZooKeeper client, as in ${example}`);
  }
  const problem = typeof path === "string" ? pathProblem(path) : "a path must be a string";
  if (problem !== undefined) {
    throw new TypeError(`${recipe}: the path is ${describeValue(path)}; ${problem}, as in ${example}`);
  }
}

/**
 * Checks a callback.
 * @param what The class or method and the parameter, such as "run: work".
 */
export function checkFunction(what: string, value: unknown): void {
  if (typeof value !== "function") throw new TypeError(`${what} is ${describeValue(value)}; expected a function`);
}

/** Checks a `codec` option. */
export function checkCodec(recipe: string, codec: unknown): void {
  const { encode, decode } = (codec ?? {}) as Partial<DataCodec<unknown>>;
  if (typeof encode === "function" && typeof decode === "function") return;
  const expected = "an object with encode and decode, as in { codec: json() }";
  throw new TypeError(`${recipe}: codec is ${describeValue(codec)}; expected ${expected}`);
}

/** Checks an optional `acl` option. */
export function checkAcl(recipe: string, acl: unknown): void {
  if (acl === undefined) return;
  if (Array.isArray(acl) && acl.length > 0 && acl.every((entry) => typeof entry?.perms === "number")) return;
  const expected = 'a non-empty array of ACL entries, as in { acl: [acl("auth", "", "cdrwa")] }';
  throw new TypeError(`${recipe}: acl is ${describeValue(acl)}; expected ${expected}`);
}
