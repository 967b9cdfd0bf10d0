import type { ZooKeeper } from "@vivarium/client";
import type { TestServerOptions } from "./server-config.ts";
import { TestServer } from "./test-server.ts";

/** Options for the node:test, Jest and Vitest fixtures. */
export interface ServerTestOptions extends TestServerOptions {
  /**
   * Uses one server for all tests in the file, with a random chroot for each test. Default: false, which starts a
   * server for each test. That takes a few milliseconds, and lets each test inject faults and advance time.
   */
  shared?: boolean;
  /** Fails a test that leaks sessions, ephemeral nodes, watches or sockets. Default: true. */
  checkLeaks?: boolean;
}

/** The fixtures that each test receives. */
export interface ServerFixtures {
  /** The running test server. */
  server: TestServer;
  /** A client connected to `chroot`. It is closed after the test. */
  client: ZooKeeper;
  /** "/" on a dedicated server, or a random node on a shared server. */
  chroot: string;
  /** A connect string that includes `chroot`, for the code under test. */
  connectString: string;
}

export function startFixtureServer({ shared: _, checkLeaks: __, ...options }: ServerTestOptions): Promise<TestServer> {
  return TestServer.start(options);
}

export async function chrootFor(server: TestServer, { shared = false }: ServerTestOptions): Promise<string> {
  return shared ? server.chroot() : "/";
}

export function connectStringOf(server: TestServer, chroot: string): string {
  return chroot === "/" ? server.connectString : server.connectString + chroot;
}

/** Resets the server after a test. @throws Error that lists any leaks. */
export async function finishTest(server: TestServer, options: ServerTestOptions): Promise<void> {
  if (options.shared === true && !server.isUp) await server.restart();
  await server.reset();
  if (server.isUp && options.checkLeaks !== false) await server.assertNoLeaks();
}
