import { test } from "node:test";
import type { ClientOptions, ZooKeeper } from "@vivarium/client";
import { TestServer } from "@vivarium/testkit";

export interface TestContext {
  readonly server: TestServer;
  readonly zk: ZooKeeper;
  /** Connects another client with a separate session. */
  connect(options?: ClientOptions): Promise<ZooKeeper>;
  /** Runs all pending work and advances virtual time by `ms`. */
  advance(ms?: number): Promise<void>;
}

/** Defines a test with a dedicated server in virtual time. Time advances only when the test advances it. */
export function cacheTest(name: string, run: (context: TestContext) => Promise<void>): void {
  test(name, async () => {
    const server = await TestServer.start({ time: "virtual" });
    const connect = (overrides?: ClientOptions): Promise<ZooKeeper> =>
      server.connect({ sessionTimeoutMs: 10_000, ...overrides });
    try {
      await run({ server, zk: await connect(), connect, advance: (ms = 0) => server.advance(ms) });
    } finally {
      await server.stop();
    }
  });
}
