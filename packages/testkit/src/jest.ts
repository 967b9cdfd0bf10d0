/** Test server fixtures for Jest. */
import type { ServerFixtures, ServerTestOptions } from "./fixtures.ts";
import { fixturesFor } from "./test-function.ts";

export type { ServerFixtures, ServerTestOptions } from "./fixtures.ts";

/** The body of a test. */
export type ServerTestFunction = (fixtures: ServerFixtures) => void | Promise<void>;

/** Like Jest's `test`: takes a name, a function and an optional timeout in milliseconds. */
export type AddServerTest = (name: string, run: ServerTestFunction, timeoutMs?: number) => void;

/** A replacement for Jest's `test` that passes fixtures to each test. */
export interface ServerTest extends AddServerTest {
  /** Like `test.only`: runs only this test in the file. */
  readonly only: AddServerTest;
  /** Like `test.skip`: skips this test. */
  readonly skip: AddServerTest;
}

type AddTest = (name: string, run: () => Promise<void>, timeoutMs?: number) => void;

/** The Jest globals used here. The testkit does not import Jest, to avoid depending on it. */
interface JestGlobals {
  readonly test: AddTest & { readonly only: AddTest; readonly skip: AddTest };
  readonly afterAll: (callback: () => Promise<void>) => void;
}

/**
 * Creates a `test` function that gives each test a new server, or with `shared` a new chroot on one server.
 * @throws Error if the file is not run by Jest.
 * @example
 * import { serverTest } from "@vivarium/testkit/jest";
 *
 * const test = serverTest();
 * test("stores the configuration", async ({ server, client }) => {
 *   await client.create("/config", "v1");
 *   console.log(server.dump());
 * });
 */
export function serverTest(options: ServerTestOptions = {}): ServerTest {
  const { test, afterAll } = globalThis as unknown as JestGlobals;
  if (test === undefined) throw new Error("Jest globals not found: use this serverTest only in files that Jest runs.");
  const withFixtures = fixturesFor(options, afterAll);
  const wrapTest =
    (add: AddTest): AddServerTest =>
    (name, run, timeoutMs) =>
      add(name, () => withFixtures(run), timeoutMs);
  return Object.assign(wrapTest(test), { only: wrapTest(test.only), skip: wrapTest(test.skip) });
}
