/** Test server fixtures for Vitest and other runners with a compatible `test.extend`. */
import type { ZooKeeper } from "@vivarium/client";
import { chrootFor, connectStringOf, finishTest, type ServerTestOptions, startFixtureServer } from "./fixtures.ts";
import type { TestServer } from "./test-server.ts";

export type { ServerFixtures, ServerTestOptions } from "./fixtures.ts";

type Use<T> = (value: T) => Promise<void>;
/** A fixture sets up a value, passes it to `use`, and cleans up after `use` returns. */
type Fixture<Needs, T> = (needs: Needs, use: Use<T>) => Promise<void>;

/** The fixture definitions to pass to `test.extend`. See {@link ServerFixtures} for their values. */
export interface VitestFixtures {
  /** Starts a server for each test, or for each file with `shared`. */
  server: [Fixture<object, TestServer>, { auto: false; scope: "test" | "file" }];
  /** Provides the test's chroot. */
  chroot: Fixture<{ server: TestServer }, string>;
  /** Provides a client connected to the chroot. */
  client: Fixture<{ server: TestServer; chroot: string }, ZooKeeper>;
  /** Provides a connect string that includes the chroot. */
  connectString: Fixture<{ server: TestServer; chroot: string }, string>;
}

/**
 * Creates fixtures that give each test a new server, or with `shared` a new chroot on one server per file. Pass them to
 * Vitest's `test.extend<ServerFixtures>()`.
 * @example
 * import { serverFixtures } from "@vivarium/testkit/vitest";
 *
 * // const test = base.extend<ServerFixtures>(fixtures), where `base` is Vitest's `test`.
 * const fixtures = serverFixtures({ time: "virtual" });
 */
export function serverFixtures(options: ServerTestOptions = {}): VitestFixtures {
  // Vitest parses the source of these functions to find their dependencies.
  return {
    server: [
      // biome-ignore lint/correctness/noEmptyPattern: Vitest requires this pattern for a fixture without dependencies.
      async ({}, use) => {
        const server = await startFixtureServer(options);
        try {
          await use(server);
          if (options.shared !== true) await finishTest(server, options);
        } finally {
          await server.stop();
        }
      },
      // Vitest before 3.2 has no scopes. It needs `auto` to recognize this object as fixture options.
      { auto: false, scope: options.shared === true ? "file" : "test" },
    ],
    chroot: async ({ server }, use) => {
      await use(await chrootFor(server, options));
      if (options.shared === true) await finishTest(server, options);
    },
    client: async ({ server, chroot }, use) => {
      const client = await server.connect({ chroot });
      await use(client);
      await client.close();
    },
    connectString: async ({ server, chroot }, use) => use(connectStringOf(server, chroot)),
  };
}
