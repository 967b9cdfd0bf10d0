import assert from "node:assert/strict";
import type { Network } from "@vivarium/client";
import { SessionExpiredError } from "@vivarium/client";
import { recipeTest } from "../../testing/recipe-test.ts";
import { type ChangeEvent, changes } from "../index.ts";

const WITHOUT_REPLAY = { settings: { extensionsEnabled: false } };

const text = (change: ChangeEvent): string =>
  change.type === "caughtUp"
    ? "caughtUp"
    : `${change.type} ${change.path}${"observed" in change && !change.observed ? " ?" : ""}`;

/** Collects the events of `source` in the background until the iteration ends. */
function collect(source: AsyncIterable<ChangeEvent>): { received: ChangeEvent[]; ended: Promise<void> } {
  const received: ChangeEvent[] = [];
  const ended = (async () => {
    for await (const change of source) received.push(change);
  })();
  ended.catch(() => undefined);
  return { received, ended };
}

recipeTest(
  "without watch replay, changes are reported live, and those missed during a disconnection are detected afterwards",
  async ({ server, zk, connect, advance }) => {
    await zk.create("/c");
    for (const name of ["kept", "set", "gone", "again"]) await zk.create(`/c/${name}`);
    const listener = await connect();
    const controller = new AbortController();
    const { received, ended } = collect(changes(listener, "/c", { signal: controller.signal }));
    await advance();
    await zk.setData("/c/kept", "1");
    await zk.create("/c/live");
    await advance();
    assert.deepEqual(received.splice(0).map(text), ["caughtUp", "dataChanged /c/kept", "created /c/live"]);
    server.disconnect(listener);
    await zk.setData("/c/set", "1");
    await zk.delete("/c/gone");
    await zk.delete("/c/again");
    await zk.create("/c/again");
    await zk.create("/c/new");
    await advance(2000);
    assert.deepEqual(received.map(text).slice(0, 2).sort(), ["deleted /c/again ?", "deleted /c/gone ?"]);
    assert.deepEqual(received.splice(0).map(text).slice(2), [
      "dataChanged /c/set ?",
      "created /c/again ?",
      "created /c/new ?",
      "caughtUp",
    ]);
    await zk.delete("/c/new");
    await advance();
    assert.deepEqual(received.map(text), ["deleted /c/new"]);
    controller.abort();
    await ended;
    await advance();
    assert.deepEqual(server.leaks().watches, []);
  },
  WITHOUT_REPLAY,
);

recipeTest(
  "iteration resumes after session renewal and from a saved zxid",
  async ({ server, zk, connect, advance }) => {
    const first = await connect({ renewSession: true });
    const { received, ended } = collect(changes(first, "/c", { since: 0 }));
    await advance();
    await zk.create("/c");
    await zk.create("/c/a");
    await advance();
    assert.deepEqual(received.splice(0).map(text), ["caughtUp", "created /c", "created /c/a"]);
    await server.expireSession(first);
    await zk.delete("/c/a");
    await advance(5000);
    assert.deepEqual(received.map(text), ["deleted /c/a ?", "caughtUp"]);
    const since = received.at(-1)?.zxid ?? 0;
    await first.close();
    await ended;
    await zk.create("/c/b");
    const second = collect(changes(zk, "/c", { since }));
    await advance();
    assert.deepEqual(second.received.map(text), ["created /c/b", "caughtUp"]);
    await server.expireSession(zk);
    await assert.rejects(server.advanceUntil(second.ended), SessionExpiredError);
  },
);

const ROOT_CHANGES = {
  deleted: ["gap /c", "caughtUp"],
  "re-created": ["gap /c", "created /c ?", "caughtUp"],
};

for (const [change, expected] of Object.entries(ROOT_CHANGES)) {
  recipeTest(
    `without watch replay, resuming reports a gap if the root was ${change}`,
    async ({ zk, advance }) => {
      const { stat } = await zk.create("/c/a", null, { makeParents: true });
      await zk.deleteSubtree("/c");
      if (change === "re-created") await zk.create("/c");
      const { received } = collect(changes(zk, "/c", { since: stat.czxid }));
      await advance();
      assert.deepEqual(received.map(text), expected);
    },
    WITHOUT_REPLAY,
  );
}

recipeTest(
  "without watch replay, resuming reports a deletion at any moment of the scan",
  async ({ server, zk, advance }) => {
    await zk.create("/c");
    for (let roundTrips = 0; roundTrips < 6; roundTrips++) {
      const { stat } = await zk.create("/c/a");
      const { received } = collect(changes(zk, "/c", { since: stat.czxid }));
      for (let left = roundTrips; left > 0; left--) await zk.exists("/");
      await server.advanceUntil(zk.delete("/c/a"));
      await advance();
      assert.match(received.map(text).join(), /gap \/c|deleted \/c\/a/, `after ${roundTrips} round trips`);
    }
  },
  WITHOUT_REPLAY,
);

recipeTest("session expiry while the consumer is busy is thrown at the next event", async ({ server, zk, advance }) => {
  const events = changes(zk, "/c");
  await events.next();
  await zk.create("/c");
  await events.next();
  await server.expireSession(zk);
  await advance(5000);
  await assert.rejects(events.next(), SessionExpiredError);
});

recipeTest("an abort removes the watch and ends the iteration between two events", async ({ server, zk, advance }) => {
  await server.seed({ c: { a: "", b: "" } });
  const controller = new AbortController();
  const events = changes(zk, "/c", { since: 0, signal: controller.signal });
  await events.next();
  controller.abort();
  await advance();
  assert.deepEqual(server.leaks().watches, []);
  assert.equal((await events.next()).done, true);
});

recipeTest(
  "caughtUp waits for the rest of a transaction that has arrived in part",
  async ({ server, zk, connect, advance }) => {
    const inner = server.clientOptions.network as Network;
    let connection: ReturnType<Network["connect"]> | undefined;
    const network = {
      listen: inner.listen.bind(inner),
      connect: (options: Parameters<Network["connect"]>[0]) => {
        connection = inner.connect(options);
        return connection;
      },
    };
    await zk.create("/c");
    const events = changes(await connect({ network }), "/c", { since: 0 });
    await events.next();

    assert.ok(connection !== undefined);
    const { onData } = connection;
    const chunks: Uint8Array[] = [];
    connection.onData = (chunk) => chunks.push(chunk.slice());
    await zk.multi().create("/c/a").create("/c/b").commit();
    await advance();
    onData(Buffer.concat(chunks.splice(0)).subarray(0, -1));
    const { received } = collect(events);
    await advance();
    connection.onData = onData;
    onData(Buffer.concat([Buffer.from("b"), ...chunks]));
    await advance();
    assert.deepEqual(received.map(text), ["created /c/a", "created /c/b", "caughtUp"]);
  },
);
