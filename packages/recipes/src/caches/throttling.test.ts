// Tests that caches and changes() survive THROTTLEDOP on any of their requests, including those that restore a watch.

import assert from "node:assert/strict";
import { text, type ZooKeeper } from "@vivarium/client";
import { interceptRequests } from "../testing/intercept-requests.ts";
import { recipeTest } from "../testing/recipe-test.ts";
import { changes, NodeCache, TreeCache } from "./index.ts";

const THROTTLEDOP = -127;
const PING = 11;

interface Follower {
  /** The zxid of the last change of each node. */
  view(): Record<string, number | null>;
  isCurrent(): boolean;
  close(): Promise<unknown>;
}

function followChanges(zk: ZooKeeper, root: string, since: number): Follower {
  const view: Record<string, number | null> = {};
  const stop = new AbortController();
  const ended = (async () => {
    for await (const { type, path, zxid } of changes(zk, root, { since, signal: stop.signal })) {
      if (type === "created" || type === "dataChanged") view[path] = zxid;
    }
  })();
  const close = (): Promise<void> => {
    stop.abort();
    return ended;
  };
  return { view: () => view, isCurrent: () => false, close };
}

const FOLLOWERS: Record<string, (zk: ZooKeeper, root: string, since: number) => Follower> = {
  TreeCache(zk, root) {
    const cache = new TreeCache(zk, root);
    void cache.start();
    const view = () => Object.fromEntries(Array.from(cache.nodes(), ({ path, mzxid }) => [path, mzxid]));
    return { view, isCurrent: () => cache.isCurrent, close: () => cache.close() };
  },
  NodeCache(zk, root) {
    const cache = new NodeCache(zk, `${root}/a`, { codec: text });
    void cache.start();
    const view = () => ({ [cache.path]: cache.node?.mzxid ?? null });
    return { view, isCurrent: () => cache.isCurrent, close: () => cache.close() };
  },
  "changes() from 0": (zk, root) => followChanges(zk, root, 0),
  "changes() from a zxid": followChanges,
};

for (const [name, follow] of Object.entries(FOLLOWERS)) {
  for (const extensions of [true, false]) {
    recipeTest(`${name} survives throttling at each request, with extensions ${extensions}`, async (context) => {
      const { server, zk, connect, advance } = context;
      for (let nth = 1, isReached = true; isReached; nth++) {
        const root = `/app${nth}`;
        const since = (await zk.create(`/before${nth}`)).stat.czxid;
        await zk.multi().create(root).create(`${root}/a`).commit();
        let requests = 0;
        const network = interceptRequests(server, (op) => {
          if (op !== PING) requests++;
          return op !== PING && (requests === nth || requests === nth + 1) ? THROTTLEDOP : undefined;
        });
        const client = await connect({ network, extensions, backoff: { maxMs: 200 } });
        const follower = follow(client, root, since);
        for (const isDisconnected of [false, true, false]) {
          await advance();
          if (isDisconnected) server.disconnect(client);
          await zk.multi().delete(`${root}/a`).create(`${root}/a`).commit();
          const mzxid = zk.session.lastZxid;
          const isCorrect = (): boolean => follower.view()[`${root}/a`] === mzxid;
          await advance();
          for (let waitedMs = 0; !isCorrect(); waitedMs += 50) {
            assert.ok(!(isDisconnected && follower.isCurrent()), `request ${nth}: isCurrent without a missed change`);
            assert.ok(waitedMs < 5000, `request ${nth}: no progress`);
            await advance(50);
          }
        }
        await server.advanceUntil(follower.close());
        isReached = requests >= nth;
        requests = Number.POSITIVE_INFINITY;
        await server.advanceUntil(client.close());
      }
    });
  }
}

for (const [request, op] of Object.entries({ getData: 4, getChildren: 12, exists: 3 })) {
  recipeTest(`a closed cache stops repeating a throttled ${request}`, async ({ server, connect, advance }) => {
    await server.seed({ app: { a: "" } });
    const network = interceptRequests(server, (sent) => (sent === op ? THROTTLEDOP : undefined));
    const client = await connect({ network, extensions: false });
    const cache = new TreeCache(client, "/app");
    void cache.start();
    await advance(2000);
    assert.equal(cache.zxid, 0);
    await cache.close();
    const { requests } = client.counters;
    await advance(5000);
    assert.equal(client.counters.requests, requests);
  });
}
