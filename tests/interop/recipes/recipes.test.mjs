// Runs Vivarium's recipes and those of Curator, kazoo and go-zookeeper on the same paths. Locks must exclude each other
// in both orders, and each side must see the other's group members and services. The servers reap containers
// quickly, and every recipe is used again after an idle period.

import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "@vivarium/test-support/processes";
import { connect, text } from "../../../packages/client/src/index.ts";
import * as recipes from "../../../packages/recipes/src/index.ts";
import { recipePartners } from "../clients.mjs";
import { sleep } from "../lib/src/net.ts";
import { against, servers, step } from "../lib/src/suite.ts";
import { Partner } from "./partner.mjs";
import { reapingProperties, untilReaped } from "./reaping.mjs";
import { testCounters, testQueues } from "./values.mjs";

/** How long the second contender is observed, to confirm that it is blocked. */
const WAIT_MS = 300;

/** Turns a lock into a function that acquires it and resolves with a release function. */
const acquirerOf = (lock, options) => async () => {
  const handle = await lock.acquire(options);
  return () => handle.release();
};

/** For each Vivarium recipe, creates a function that acquires it and resolves with a release function. */
const vivariumRecipes = {
  mutex: (zk, path, format) => acquirerOf(new recipes.Mutex(zk, path, { format })),
  read: (zk, path, format) => acquirerOf(new recipes.ReadWriteLock(zk, path, { format }).read),
  write: (zk, path, format) => acquirerOf(new recipes.ReadWriteLock(zk, path, { format }).write),
  semaphore: (zk, path) => acquirerOf(new recipes.Semaphore(zk, path, { limit: 1 })),
  leases: (zk, path) => acquirerOf(new recipes.Semaphore(zk, path, { limit: 3 }), { leases: 2 }),
  selector: (zk, path, format) => {
    const selector = new recipes.LeaderSelector(zk, path, { format });
    return acquirerOf({ acquire: () => selector.campaign() });
  },
  latch: (zk, path) => async () => {
    const latch = new recipes.LeaderLatch(zk, path);
    await latch.waitForLeadership();
    return () => latch.close();
  },
  barrier: (zk, path) => async () => {
    const barrier = new recipes.Barrier(zk, path);
    await barrier.set();
    return () => barrier.remove();
  },
  passage: (zk, path) => async () => {
    await new recipes.Barrier(zk, path).wait();
    return () => {};
  },
};

/** By node format, the pairs of a Vivarium recipe and a partner recipe that must exclude each other. */
const exclusivePairs = {
  curator: [
    ["mutex", "mutex"],
    ["read", "write"],
    ["write", "read"],
    ["write", "write"],
    ["semaphore", "semaphore"],
    ["leases", "leases"],
    ["latch", "latch"],
    ["selector", "selector"],
    ["barrier", "passage"],
    ["passage", "barrier"],
  ],
  kazoo: [
    ["mutex", "mutex"],
    ["read", "write"],
    ["write", "read"],
    ["write", "write"],
    ["selector", "mutex"],
    ["barrier", "passage"],
    ["passage", "barrier"],
  ],
  go: [["mutex", "mutex"]],
};

/** Checks that `second` blocks until `first` is released. */
async function assertExclusion(first, second) {
  const releaseFirst = await first();
  let isAcquired = false;
  const acquiring = second().then((release) => {
    isAcquired = true;
    return release;
  });
  acquiring.catch(() => {});
  await sleep(WAIT_MS);
  if (isAcquired) throw new Error("both sides acquired the recipe");
  await releaseFirst();
  const releaseSecond = await acquiring;
  await releaseSecond();
}

/** The group and discovery recipes that each format supports. */
const groupRecipes = { curator: ["member", "service"], kazoo: ["member"], go: [] };

/**
 * Checks that Vivarium (registered as "ours") and the other library (registered as "theirs") both see both
 * registrations.
 */
async function assertMutuallyVisible(recipe, { format, partner, zk }) {
  const path = `/${format}/${recipe}`;
  const group = new recipes.Group(zk, path, { format });
  /** @type {recipes.ServiceDiscovery<{zone: string}>} */
  const discovery = new recipes.ServiceDiscovery(zk, path);
  const isMember = recipe === "member";
  const payload = { zone: "ours" };
  const registration = await (isMember
    ? group.join("ours")
    : discovery.register({ name: "api", id: "ours", port: 1, payload }));
  await partner.take(recipe, path);
  const cache = isMember ? group : discovery.service("api");
  await cache.start({ timeoutMs: 10_000 });
  await until("Vivarium sees both registrations", () => cache.names.length === 2);
  // Identify services by their payload, which checks that it is decoded too.
  const seenByVivarium =
    "members" in cache ? [...cache.members.keys()] : cache.instances.map(({ payload: { zone } }) => zone);
  const seenByPartner = await partner.see(recipe, path);
  await Promise.all([partner.release(), registration.close(), cache.close()]);
  for (const names of [seenByVivarium, seenByPartner]) {
    if (names.sort().join(" ") !== "ours theirs")
      throw new Error(`Vivarium sees ${seenByVivarium}, the partner sees ${seenByPartner}`);
  }
}

async function testGroups(t, sides) {
  for (const recipe of groupRecipes[sides.format]) {
    await step(t, `each side sees the other's ${recipe}`, () => assertMutuallyVisible(recipe, sides));
    await step(t, `${sides.format}'s ${recipe} registers again after reaping`, async () => {
      await untilReaped(sides.zk);
      await sides.partner.take(recipe, `/${sides.format}/${recipe}`);
      await sides.partner.release();
      await assertMutuallyVisible(recipe, sides);
    });
  }
}

/**
 * Vivarium goes first, so that it creates the parent nodes. After an idle period the partner goes first, with a recipe
 * instance that may assume that those nodes still exist.
 */
async function testExclusion(t, { format, partner, zk }) {
  const pairs = exclusivePairs[format].map(([vivariumRecipe, partnerRecipe]) => {
    const path = `/${format}/${vivariumRecipe}-${partnerRecipe}`;
    const inPartner = async () => {
      await partner.take(partnerRecipe, path);
      return () => partner.release();
    };
    const inVivarium = vivariumRecipes[vivariumRecipe](zk, path, format);
    const title = `${vivariumRecipe} and ${format}'s ${partnerRecipe}`;
    return { vivariumRecipe, partnerRecipe, title, inVivarium, inPartner };
  });
  // "passage" waits at a barrier. It cannot go first, because it does not block until the barrier is set.
  for (const { title, inVivarium, inPartner } of pairs.filter(({ vivariumRecipe }) => vivariumRecipe !== "passage"))
    await step(t, `${title}, Vivarium first`, () => assertExclusion(inVivarium, inPartner));
  await untilReaped(zk);
  for (const { title, inVivarium, inPartner } of pairs.filter(({ partnerRecipe }) => partnerRecipe !== "passage"))
    await step(t, `${title}, ${format} first, after reaping`, () => assertExclusion(inPartner, inVivarium));
}

for (const [format, { prepare, command }] of Object.entries(recipePartners)) {
  for (const kind of against) {
    test(`recipes interoperate with ${format}'s against ${kind}`, async (t) => {
      await prepare();
      await using server = await servers[kind]({ config: { tickTime: 500 }, properties: reapingProperties });
      const partner = new Partner(await command(server.hostPort));
      const zk = await connect(server.hostPort, { sessionTimeoutMs: 8000, renewSession: false });
      try {
        // The common ancestor is persistent. Curator's LeaderLatch waits forever if an ancestor is reaped while it
        // creates its parents, also on Apache ZooKeeper.
        await zk.create(`/${format}`);
        for (const run of [testGroups, testExclusion, testQueues, testCounters]) await run(t, { format, partner, zk });
      } finally {
        await partner.stop();
        await zk.close();
      }
    });
  }
}

// Apache checks each operation of a multi against a byte limit, and so refuses the claim of a large abandoned item.
if (against.includes("apache")) {
  test("an item that Apache's byte limit keeps from being locked does not block the others", async () => {
    await using server = await servers.apache({ properties: { "zookeeper.enforceQuota": true } });
    await using zk = await connect(server.hostPort);
    const open = (client) => new recipes.PriorityQueue(client, "/team/jobs", { codec: text, format: "kazoo" });
    const values = ["x".repeat(600_000), "small"];
    for (const value of values) await open(zk).put(value, { priority: 1 });
    const entries = "/team/jobs/entries";
    const [first] = (await zk.getChildren(entries)).children.sort();
    // An odd version marks an entry as abandoned.
    await zk.setData(`${entries}/${first}`, values[0]);
    const limits = `count=-1,bytes=-1=;byteHardLimit=${values.join("").length + 1000}`;
    await zk.create("/zookeeper/quota/team/zookeeper_limits", limits, { makeParents: true });
    await zk.create("/zookeeper/quota/team/zookeeper_stats", "count=0,bytes=0");
    const item = await open(zk).take({ timeoutMs: 60_000 });
    assert.equal(item.value.length, "small".length);
    await item.done();
  });
}
