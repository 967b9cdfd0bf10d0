// Runs Vivarium's recipes and those of Curator, kazoo and go-zookeeper on the same paths. Locks must exclude each other
// in both orders, and each side must see the other's group members and services.

import { rmSync } from "node:fs";
import { test } from "node:test";
import { connect, text } from "../../../packages/client/dist/index.js";
import * as recipes from "../../../packages/recipes/dist/index.js";
import { recipePartners } from "../clients.mjs";
import { sleep } from "../lib/net.mjs";
import { against, servers, step } from "../lib/suite.mjs";
import { Partner } from "./partner.mjs";
import { passValues } from "./values.mjs";

/** How long the second contender is observed, to confirm that it is blocked. */
const WAIT_MS = 300;

const toReleaseFunction = async (acquisition) => {
  const lock = await acquisition;
  return () => lock.release();
};

/**
 * Returns a function per Vivarium recipe that acquires it and resolves with a release function.
 * @param {typeof import("@vivarium/recipes")} recipes
 */
function vivariumRecipes({ Barrier, LeaderLatch, LeaderSelector, Mutex, ReadWriteLock, Semaphore }) {
  return {
    mutex: (zk, path, format) => toReleaseFunction(new Mutex(zk, path, { format }).acquire()),
    read: (zk, path, format) => toReleaseFunction(new ReadWriteLock(zk, path, { format }).read.acquire()),
    write: (zk, path, format) => toReleaseFunction(new ReadWriteLock(zk, path, { format }).write.acquire()),
    semaphore: (zk, path) => toReleaseFunction(new Semaphore(zk, path, { limit: 1 }).acquire()),
    selector: (zk, path, format) => toReleaseFunction(new LeaderSelector(zk, path, { format }).campaign()),
    latch: async (zk, path) => {
      const latch = new LeaderLatch(zk, path);
      await latch.waitForLeadership();
      return () => latch.close();
    },
    barrier: async (zk, path) => {
      const barrier = new Barrier(zk, path);
      await barrier.set();
      return () => barrier.remove();
    },
    passage: async (zk, path) => {
      await new Barrier(zk, path).wait();
      return () => {};
    },
  };
}

/** By node format, the pairs of a Vivarium recipe and a partner recipe that must exclude each other. */
const exclusivePairs = {
  curator: [
    ["mutex", "mutex"],
    ["read", "write"],
    ["write", "read"],
    ["write", "write"],
    ["semaphore", "semaphore"],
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
  const discovery = new recipes.ServiceDiscovery(zk, path);
  const isMember = recipe === "member";
  const payload = { zone: "ours" };
  const registration = await (isMember
    ? group.join("ours")
    : discovery.register({ name: "api", id: "ours", port: 1, payload }));
  await partner.take(recipe, path);
  const cache = isMember ? group : discovery.service("api");
  await cache.start({ timeoutMs: 10_000 });
  for (let left = 100; left > 0 && cache.names.length < 2; left--) await sleep(100);
  // Identify services by their payload, which checks that it is decoded too.
  const seenByVivarium = isMember ? [...cache.members.keys()] : cache.instances.map(({ payload: { zone } }) => zone);
  const seenByPartner = await partner.see(recipe, path);
  await Promise.all([partner.release(), registration.close(), cache.close()]);
  for (const names of [seenByVivarium, seenByPartner]) {
    if (names.sort().join(" ") !== "ours theirs")
      throw new Error(`Vivarium sees ${seenByVivarium}, the partner sees ${seenByPartner}`);
  }
}

async function testExclusion(t, { format, partner, zk }) {
  const take = vivariumRecipes(recipes);
  for (const [vivariumRecipe, partnerRecipe] of exclusivePairs[format]) {
    const path = `/${format}/${vivariumRecipe}-${partnerRecipe}`;
    const acquireInVivarium = () => take[vivariumRecipe](zk, path, format);
    const acquireInPartner = async () => {
      await partner.take(partnerRecipe, path);
      return () => partner.release();
    };
    // "passage" waits at a barrier. It cannot go first, because it does not block until the barrier is set.
    const title = `${vivariumRecipe} and ${format}'s ${partnerRecipe}`;
    if (vivariumRecipe !== "passage")
      await step(t, `${title}, Vivarium first`, () => assertExclusion(acquireInVivarium, acquireInPartner));
    if (partnerRecipe !== "passage")
      await step(t, `${title}, ${format} first`, () => assertExclusion(acquireInPartner, acquireInVivarium));
  }
}

for (const [format, { prepare, command }] of Object.entries(recipePartners)) {
  for (const kind of against) {
    test(`recipes interoperate with ${format}'s against ${kind}`, async (t) => {
      await prepare();
      const server = await servers[kind]({ config: { tickTime: 500 } });
      const partner = new Partner(await command(server.hostPort));
      const zk = await connect(server.hostPort, { sessionTimeoutMs: 8000, renewSession: false });
      try {
        for (const recipe of groupRecipes[format]) {
          await step(t, `each side sees the other's ${recipe}`, () =>
            assertMutuallyVisible(recipe, { format, partner, zk }),
          );
        }
        await testExclusion(t, { format, partner, zk });
        await passValues(t, { format, partner, zk, recipes, codec: text });
      } finally {
        await partner.stop();
        await zk.close();
        await server.stop();
        rmSync(server.dataDir, { recursive: true, force: true });
      }
    });
  }
}
