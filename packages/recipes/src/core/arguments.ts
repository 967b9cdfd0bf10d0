/** Run-time checks of the arguments that plain JavaScript passes to recipes. Each throws a TypeError. */
import { inspect } from "node:util";
import { type DataCodec, ZooKeeper } from "@vivarium/client";
import { pathProblem } from "@vivarium/client/internal";

/** Formats a value for an error message. */
export function describeValue(value: unknown): string {
  return inspect(value, { depth: -1, maxStringLength: 80 });
}

/** The property of a client's `environment` that identifies the copy of this package that uses the client. */
const OWNER = Symbol.for("vivarium.recipes.owner");
const THIS_COPY = Symbol("a copy of @vivarium/recipes");

const ONE_COPY_ADVICE =
  "load @vivarium/client and @vivarium/recipes only once: in Next.js, list both in serverExternalPackages; " +
  'with another bundler, mark both as external; and run "npm ls @vivarium/client @vivarium/recipes" to find duplicates';

/**
 * Checks the client that a recipe is given. Every public class and function must call this before it uses the client.
 *
 * A bundler or a package manager can put several copies of the packages into one process. Mixing them is refused:
 * - Recipes use internals of the client, which differ between versions, and rely on its symbols and private fields.
 * - Recipes on one session coordinate through module-level state, which another copy of this package would not see. The
 *   first copy that is given a client therefore owns it, with all its chroot views.
 *
 * @param example A correct call, for the error message.
 */
export function checkClient(recipe: string, zk: unknown, example: string): void {
  if (typeof (zk as Partial<ZooKeeper> | null | undefined)?.onSessionEvent !== "function") {
    const actual = zk instanceof Promise ? "a promise (is an await missing?)" : describeValue(zk);
    throw new TypeError(`${recipe}: the first argument is ${actual}; expected a ZooKeeper client, as in ${example}`);
  }
  if (!(zk instanceof ZooKeeper)) {
    throw new TypeError(`${recipe}: the client was created by another copy of @vivarium/client; ${ONE_COPY_ADVICE}`);
  }
  // This fails if the property already has another value.
  if (!Reflect.defineProperty(zk.environment, OWNER, { value: THIS_COPY })) {
    throw new TypeError(`${recipe}: the client is used by another copy of @vivarium/recipes; ${ONE_COPY_ADVICE}`);
  }
}

/**
 * Checks the first two arguments of a recipe.
 * @param recipe A class such as "Barrier", or a function such as "changes".
 */
export function checkRecipeArguments(recipe: string, zk: unknown, path: unknown): void {
  const example = `${/^[a-z]/.test(recipe) ? "" : "new "}${recipe}(zk, "/path")`;
  checkClient(recipe, zk, example);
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

/**
 * Returns true if a callback that must be synchronous has returned a promise or another thenable. Its rejection is then
 * ignored, because the caller throws a TypeError in its place.
 */
export function discardIfPromise(returned: unknown): boolean {
  if (typeof (returned as Partial<PromiseLike<unknown>> | null | undefined)?.then !== "function") return false;
  Promise.resolve(returned).catch(() => undefined);
  return true;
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
