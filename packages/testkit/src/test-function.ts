/** Fixture support for test runners that have none built in: node:test and Jest. */
import {
  chrootFor,
  connectStringOf,
  finishTest,
  type ServerFixtures,
  type ServerTestOptions,
  startFixtureServer,
} from "./fixtures.ts";
import type { TestServer } from "./test-server.ts";

type Run = (fixtures: ServerFixtures) => void | Promise<void>;

/** Runs one test function with its fixtures. */
export type WithFixtures = (run: Run) => Promise<void>;

/**
 * Returns a function that runs a test with its fixtures.
 * @param afterAll The runner's hook that runs after all tests in the file.
 */
export function fixturesFor(
  options: ServerTestOptions,
  afterAll: (callback: () => Promise<void>) => void,
): WithFixtures {
  const servers = options.shared === true ? sharedServer(options, afterAll) : serverPerTest(options);
  return async (run) => {
    const server = await servers.acquire();
    try {
      await runOn(server, options, run);
    } finally {
      await servers.release(server);
    }
  };
}

interface Servers {
  acquire(): Promise<TestServer>;
  release(server: TestServer): Promise<void>;
}

function serverPerTest(options: ServerTestOptions): Servers {
  return { acquire: () => startFixtureServer(options), release: (server) => server.stop() };
}

function sharedServer(options: ServerTestOptions, afterAll: (callback: () => Promise<void>) => void): Servers {
  let starting: Promise<TestServer> | undefined;
  afterAll(async () => (await starting)?.stop());
  return {
    acquire: () => {
      starting ??= startFixtureServer(options);
      return starting;
    },
    release: async () => {},
  };
}

/** Runs a test and checks for leaks. If the test fails, its own error is reported instead of any leak. */
async function runOn(server: TestServer, options: ServerTestOptions, run: Run): Promise<void> {
  try {
    const chroot = await chrootFor(server, options);
    const client = await server.connect({ chroot });
    await run({ server, client, chroot, connectString: connectStringOf(server, chroot) });
  } catch (error) {
    await finishTest(server, { ...options, checkLeaks: false });
    throw error;
  }
  await finishTest(server, options);
}
