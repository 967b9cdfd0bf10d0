import assert from "node:assert/strict";
import type { ZooKeeper } from "@vivarium/client";
import { recipeTest } from "../../testing/recipe-test.ts";
import { type ChangeEvent, changes } from "../index.ts";

const STARTS = {
  "after a scan": { resumes: false, settings: {} },
  "after a watch replay": { resumes: true, settings: {} },
  "without extensions": { resumes: true, settings: { extensionsEnabled: false } },
};

/** Collects the events of `changes` until the client is closed. `handle` delays the consumer. */
function follow(zk: ZooKeeper, since: number, handle?: () => Promise<void>): ChangeEvent[] {
  const received: ChangeEvent[] = [];
  void (async () => {
    for await (const event of changes(zk, "/app", { since })) {
      received.push(event);
      await handle?.();
    }
  })();
  return received;
}

const checkpointsOf = (events: ChangeEvent[]): number[] =>
  events.flatMap(({ type, zxid }) => (type === "caughtUp" ? zxid : []));

for (const [start, { resumes, settings }] of Object.entries(STARTS)) {
  recipeTest(
    `${start}, a checkpoint follows the last change, and the position of a quiet subtree`,
    async ({ zk, connect, advance }) => {
      const { stat } = await zk.create("/app");
      const client = await connect();
      const received = follow(client, resumes ? stat.czxid : 0);
      await advance();
      received.length = 0;
      const changed = await zk.setData("/app", "1");
      const before = client.counters.requests;
      await advance(4000);
      assert.deepEqual(checkpointsOf(received), []);
      assert.equal(client.counters.requests, before);
      await advance(2000);
      assert.deepEqual(checkpointsOf(received.splice(0)), [changed.mzxid]);

      const { requests } = client.counters;
      const elsewhere = await zk.create("/elsewhere");
      await advance(60_000);
      assert.deepEqual(received, [{ type: "caughtUp", zxid: elsewhere.stat.czxid }]);
      assert.equal(client.counters.requests, requests);
    },
    { settings },
  );

  recipeTest(
    `${start}, a consumer that is always behind gets checkpoints, and none inside a transaction`,
    async ({ server, zk, connect, advance }) => {
      const { stat } = await zk.create("/app");
      const { clock } = server.clientOptions;
      const handle = () => new Promise<void>((resolve) => clock.setTimer(130, resolve));
      const received = follow(await connect(), resumes ? stat.czxid : 0, handle);
      await advance();
      for (let at = 0; at < 30; at++) await zk.multi().create(`/app/a${at}`).create(`/app/b${at}`).commit();
      await advance(6000);
      const count = checkpointsOf(received).length;
      assert.ok(count >= 4 && count <= 7, `${count} checkpoints`);
      for (const [at, { type, zxid }] of received.entries()) {
        if (type !== "caughtUp") continue;
        assert.ok(received.slice(0, at).every((event) => Number(event.zxid) <= zxid));
        assert.ok(received.slice(at + 1).every((event) => Number(event.zxid) > zxid));
      }
    },
    { settings },
  );
}
