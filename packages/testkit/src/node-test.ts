/** Test server fixtures for node:test. */
import { after, test as nodeTest, type TestContext } from "node:test";
import { callAsCallerOf } from "./call-site.ts";
import type { ServerFixtures, ServerTestOptions } from "./fixtures.ts";
import { fixturesFor } from "./test-function.ts";

export type { ServerFixtures, ServerTestOptions } from "./fixtures.ts";

/** The options of `test` from node:test. */
export interface TestOptions {
  /** How many subtests run in parallel. */
  concurrency?: number | boolean;
  /** With `--test-only`, runs this test and skips those without this option. */
  only?: boolean;
  /** Aborts the test. */
  signal?: AbortSignal;
  /** Skips the test. A string gives the reason. */
  skip?: boolean | string;
  /** Milliseconds after which the test fails. */
  timeout?: number;
  /** Marks the test as unfinished, so that a failure is tolerated. A string gives the reason. */
  todo?: boolean | string;
}

/** The body of a test. It receives the fixtures and node:test's context. */
export type ServerTestFunction = (fixtures: ServerFixtures, context: TestContext) => void | Promise<void>;

/** A replacement for `test` from node:test that passes fixtures to each test. */
export interface ServerTest {
  (name: string, run: ServerTestFunction): Promise<void>;
  (name: string, options: TestOptions, run: ServerTestFunction): Promise<void>;
}

/** The three-argument overload of node:test's `test`. */
const plainTest: (name: string, options: TestOptions, run: (context: TestContext) => Promise<void>) => Promise<void> =
  nodeTest;

/**
 * Creates a `test` function that gives each test a new server, or with `shared` a new chroot on one server.
 * @example
 * import assert from "node:assert/strict";
 * import { serverTest } from "@vivarium/testkit/node-test";
 *
 * const test = serverTest();
 * test("stores the configuration", async ({ server, client }) => {
 *   await client.create("/config", "v1");
 *   assert.deepEqual(server.dump(), { "/config": "v1" });
 * });
 */
export function serverTest(options: ServerTestOptions = {}): ServerTest {
  const withFixtures = fixturesFor(options, after);
  return function test(name: string, ...rest: [ServerTestFunction] | [TestOptions, ServerTestFunction]) {
    const [testOptions, run] = rest.length === 2 ? rest : [{}, rest[0]];
    return callAsCallerOf(test, plainTest, name, testOptions, (context: TestContext) =>
      withFixtures((fixtures) => run(fixtures, context)),
    );
  };
}
