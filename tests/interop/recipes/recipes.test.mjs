// Runs Vivarium's recipes and those of Curator, kazoo and go-zookeeper on the same paths. Locks must exclude each other
// in both orders, and each side must see the other's group members and services.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { startApache } from "../lib/apache.mjs";
import { sleep } from "../lib/net.mjs";
import { repoDir } from "../lib/paths.mjs";
import { startVivarium } from "../lib/vivarium.mjs";
import { Partner } from "./partner.mjs";
import { passValues } from "./values.mjs";

const servers = { apache: startApache, vivarium: startVivarium };

/** How long the second contender is observed, to confirm that it is blocked. */
const WAIT_MS = 300;

const handle = async (taking) => {
  const held = await taking;
  return () => held.release();
};

/**
 * Returns a function per Vivarium recipe that acquires it and resolves with a release function.
 * @param {typeof import("@vivarium/recipes")} recipes
 */
function ours({ Barrier, LeaderLatch, LeaderSelector, Mutex, ReadWriteLock, Semaphore }) {
  return {
    mutex: (zk, path, format) => handle(new Mutex(zk, path, { format }).acquire()),
    read: (zk, path, format) => handle(new ReadWriteLock(zk, path, { format }).read.acquire()),
    write: (zk, path, format) => handle(new ReadWriteLock(zk, path, { format }).write.acquire()),
    semaphore: (zk, path) => handle(new Semaphore(zk, path, { limit: 1 }).acquire()),
    selector: (zk, path, format) => handle(new LeaderSelector(zk, path, { format }).campaign()),
    latch: async (zk, path) => {
      const latch = new LeaderLatch(zk, path);
      await latch.leads();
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
const matches = {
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
async function exclude(first, second) {
  const giveFirst = await first();
  let isIn = false;
  const entering = second().then((give) => {
    isIn = true;
    return give;
  });
  entering.catch(() => {});
  await sleep(WAIT_MS);
  if (isIn) throw new Error("both sides acquired the recipe");
  await giveFirst();
  const giveSecond = await entering;
  await giveSecond();
}

/** The group and discovery recipes that each format supports. */
const meetings = { curator: ["member", "service"], kazoo: ["member"], go: [] };

/** Vivarium registers as "ours" and the partner as "theirs". Each side must see both. */
async function meet(recipe, { format, partner, zk, recipes }) {
  const path = `/${format}/${recipe}`;
  const group = new recipes.Group(zk, path, { format });
  const discovery = new recipes.Discovery(zk, path);
  const isMember = recipe === "member";
  const payload = { zone: "ours" };
  const own = await (isMember ? group.join("ours") : discovery.register({ name: "api", id: "ours", port: 1, payload }));
  await partner.take(recipe, path);
  const cache = isMember ? group : discovery.service("api");
  await cache.ready({ timeoutMs: 10_000 });
  for (let left = 100; left > 0 && cache.names.length < 2; left--) await sleep(100);
  // Identify services by their payload, which checks that it is decoded too.
  const seen = isMember ? [...cache.members.keys()] : cache.instances.map(({ payload: { zone } }) => zone);
  const seenByThem = await partner.see(recipe, path);
  await Promise.all([partner.give(), own.close(), cache.close()]);
  for (const names of [seen, seenByThem]) {
    if (names.sort().join(" ") !== "ours theirs") throw new Error(`Vivarium sees ${seen}, the partner sees ${seenByThem}`);
  }
}

async function play({ format, partner, zk, recipes }) {
  const take = ours(recipes);
  const ok = [];
  const failures = [];
  for (const recipe of meetings[format]) {
    await meet(recipe, { format, partner, zk, recipes }).then(
      () => ok.push(`${recipe}: we see ${format}'s, and are seen`),
      (error) => failures.push(`${recipe} of ${format}: ${error.message}`),
    );
  }
  for (const [own, theirs] of matches[format]) {
    const path = `/${format}/${own}-${theirs}`;
    const we = () => take[own](zk, path, format);
    const they = async () => {
      await partner.take(theirs, path);
      return () => partner.give();
    };
    for (const [order, first, second] of [
      ["ours first", we, they],
      ["theirs first", they, we],
    ]) {
      // Whoever comes before there is a barrier passes.
      if ((first === we ? own : theirs) === "passage") continue;
      const name = `${own} and ${format}'s ${theirs}, ${order}`;
      await exclude(first, second).then(
        () => ok.push(name),
        (error) => failures.push(`${name}: ${error.message}`),
      );
      if (failures.length > 0) return { ok, failures };
    }
  }
  return { ok, failures };
}

/** One format on one server. @param {(address: string) => Promise<{file: string, args: string[]}>} command */
async function runOne(format, command, serverName) {
  const startedAt = Date.now();
  const { connect, text } = await import(join(repoDir, "packages", "client", "dist", "index.js"));
  const recipes = await import(join(repoDir, "packages", "recipes", "dist", "index.js"));
  const server = await servers[serverName]({ config: { tickTime: 500 } });
  const partner = new Partner(await command(server.hostPort));
  const zk = await connect(server.hostPort, { sessionTimeoutMs: 8000 });
  try {
    const { ok, failures } = await play({ format, partner, zk, recipes });
    if (failures.length === 0) ok.push(...(await passValues({ format, partner, zk, recipes, codec: text })));
    return { ok, failures, seconds: (Date.now() - startedAt) / 1000 };
  } finally {
    await partner.stop();
    await zk.close();
    await server.stop();
    rmSync(server.dataDir, { recursive: true, force: true });
  }
}

/** The rows of the table that `run.mjs` prints: a format each. */
export const recipes = {
  name: "recipes",
  /** @param {{against: string[], partners: Record<string, {prepare: () => Promise<void>, command: (address: string) => any}>}} options */
  async run({ against, partners, verbose = false }) {
    const rows = [];
    for (const [format, { prepare, command }] of Object.entries(partners)) {
      await prepare();
      const results = {};
      for (const name of against) {
        results[name] = await runOne(format, command, name).catch((error) => ({
          ok: [],
          failures: [String(error.stack)],
          seconds: 0,
        }));
        if (verbose) for (const line of results[name].ok) console.log(`ok ${name}: ${line}`);
      }
      rows.push({ title: `recipes beside ${format}'s`, results });
    }
    return rows;
  },
};
