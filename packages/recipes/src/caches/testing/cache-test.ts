/** A test of a cache: a server of its own in virtual time, and any number of clients. Time stands still unless the test moves it. */
import { test } from "node:test";
import type { ClientOptions, ZooKeeper } from "@vivarium/client";
import { TestServer } from "@vivarium/testkit";

export interface Stage {
  readonly server: TestServer;
  readonly zk: ZooKeeper;
  /** One more client, with a session of its own. */
  connect(options?: ClientOptions): Promise<ZooKeeper>;
  /** Lets everything happen that is due, and moves time on by so much. */
  pass(ms?: number): Promise<void>;
}

export function cacheTest(name: string, run: (stage: Stage) => Promise<void>): void {
  test(name, async () => {
    const server = await TestServer.start({ time: "virtual" });
    const connect = (more?: ClientOptions): Promise<ZooKeeper> => server.connect({ sessionTimeoutMs: 10_000, ...more });
    try {
      await run({ server, zk: await connect(), connect, pass: (ms = 0) => server.advance(ms) });
    } finally {
      await server.stop();
    }
  });
}
