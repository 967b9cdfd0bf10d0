import assert from "node:assert/strict";
import { acl, NoAuthError, worldACL, type ZooKeeper } from "@vivarium/client";
import { parentOf } from "@vivarium/client/internal";
import type { TestServer } from "@vivarium/testkit";
import { AtomicLong, changes, type JournalOptions, RateLimiter, TreeCache, transact } from "../index.ts";
import { recipeTest, unresolvedWriteTest } from "../testing/recipe-test.ts";
import { isMarker } from "./journal.ts";

const PRIVATE = [acl("auth", "")];
const KAZOO = { format: "kazoo" } as const;

const markerParents = (server: TestServer): string[] => server.leaks().ephemerals.filter(isMarker).map(parentOf);

const writers: Readonly<Record<string, (zk: ZooKeeper, path: string, options?: JournalOptions) => Promise<unknown>>> = {
  AtomicLong: (zk, path, options) => new AtomicLong(zk, path, options).increment(),
  RateLimiter: (zk, path, options) => new RateLimiter(zk, path, { limit: 10, ...options }).acquire(),
  transact: (zk, path, options) => transact(zk, (tx) => tx.create(path), options),
};

for (const [name, write] of Object.entries(writers)) {
  recipeTest(`${name}: users with private ACLs coexist, and leave only their own nodes`, async (context) => {
    const { server, advance } = context;
    for (const user of ["a", "b"]) {
      await write(
        await context.connect({ auth: [{ scheme: "digest", auth: `${user}:x` }], defaultACL: PRIVATE }),
        `/${user}`,
      );
    }
    await advance(1000);
    assert.deepEqual(Object.keys(server.dump()), ["/a", "/b"]);
  });

  recipeTest(`${name}: journalPath is created, and holds the markers`, async ({ server, zk }) => {
    await zk.create("/app");
    await server.advanceUntil(write(zk, "/app/node", { journalPath: "/var/journal" }));
    assert.deepEqual(markerParents(server), ["/var/journal"]);
    await zk.create("/denied", null, { acl: [worldACL("r")] });
    await assert.rejects(server.advanceUntil(write(zk, "/app/other", { journalPath: "/denied" })), NoAuthError);
  });
}

const placements = [
  { parent: "cdrwa", own: "cdrwa", markers: ["/app"] },
  { parent: "r", own: "cdrwa", markers: ["/app/count"] },
  { parent: "r", own: "rw", markers: [] },
];

for (const { parent, own, markers } of placements) {
  const place = markers[0] === undefined ? "there is no marker" : `the marker is in ${markers[0]}`;
  unresolvedWriteTest(
    `with rights ${parent} on the parent and ${own} on the node, ${place}`,
    async ({ server, zk }) => {
      await zk.create("/app");
      await zk.create("/app/count", "0", { acl: [worldACL(own)] });
      await zk.setACL("/app", [worldACL(parent)]);
      const counter = new AtomicLong(zk, "/app/count", KAZOO);
      await server.advanceUntil(counter.increment());
      assert.deepEqual(markerParents(server), markers);
      server.dropNextReply("multi");
      const incremented = server.advanceUntil(counter.increment());
      if (markers.length > 0) assert.equal(await incremented, 2);
      else await assert.rejects(incremented, { name: "ConnectionLossError", mayHaveHappened: true });
      assert.equal(await server.advanceUntil(counter.get()), 2);
    },
  );
}

recipeTest("counters with the same parent share a marker, which is replaced if it is deleted", async (context) => {
  const { server, zk } = context;
  for (const name of ["a", "b"]) await server.advanceUntil(new AtomicLong(zk, `/counters/${name}`).increment());
  assert.deepEqual(markerParents(server), ["/counters"]);
  await zk.deleteSubtree("/counters");
  assert.equal(await server.advanceUntil(new AtomicLong(zk, "/counters/a").increment()), 1);
});

recipeTest("a marker has the recipe's ACL, and can be updated by the identities that may create", async (context) => {
  const { server, zk } = context;
  await server.advanceUntil(new AtomicLong(zk, "/count", { acl: [worldACL("cra")] }).increment());
  const [marker = ""] = server.leaks().ephemerals;
  assert.deepEqual((await zk.getACL(marker)).acl, [worldACL("crwa")]);
});

recipeTest("a marker that cannot be deleted is reported once and reused", async ({ server, connect, advance }) => {
  const warnings: string[] = [];
  const ignore = (): void => undefined;
  const warn = (message: string): unknown => warnings.push(message);
  const zk = await connect({ logger: { debug: ignore, info: ignore, warn } });
  await zk.create("/app", null, { acl: [worldACL("crw")] });
  for (let count = 0; count < 3; count++) {
    await server.advanceUntil(new AtomicLong(zk, "/app/count").increment());
    await advance(2000);
  }
  assert.deepEqual([markerParents(server), warnings.length], [["/app"], 1]);
});

recipeTest("caches and changes() do not show markers, even unreadable ones", async ({ zk, connect, advance }) => {
  await zk.create("/app");
  const owner = await connect({ auth: [{ scheme: "digest", auth: "owner:secret" }], defaultACL: PRIVATE });
  await zk.create("/app/count");
  await new AtomicLong(owner, "/app/count").increment();
  const cache = await new TreeCache(zk, "/app").start();
  const paths = new Set<string | undefined>();
  cache.onChange((nodeChanges) => nodeChanges.map(({ path }) => paths.add(path)));
  const stop = new AbortController();
  const following = (async () => {
    for await (const { path } of changes(zk, "/app", { signal: stop.signal })) paths.add(path);
  })();
  await advance();
  assert.deepEqual([...cache.problems.keys()], []);
  await transact(zk, (tx) => tx.create("/app/a"));
  await advance(2000);
  stop.abort();
  await Promise.all([following, cache.close()]);
  assert.deepEqual([...paths], [undefined, "/app/a"]);
});
