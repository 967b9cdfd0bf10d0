/**
 * Client actions: small programs on one session that use registers, counters, transfers, sequence numbers, ephemerals
 * and locks. Each takes bounded time and tolerates failed calls. The checkers verify the results afterwards.
 */
import { CreateMode } from "@vivarium/client";
import type { Action, Actor } from "./actor.ts";
import type { Operation } from "./history.ts";
import { guaranteedDeletesDone, IDEMPOTENT_WRITES_ROOT, safeWrite } from "./idempotent-writes.ts";

const REGISTERS = "/reg";
const KEYS = ["/reg/k0", "/reg/k1", "/reg/k2", "/reg/k3"];
export const COUNTERS = ["/ctr/c0", "/ctr/c1"];
export const ACCOUNTS = ["/bank/a0", "/bank/a1", "/bank/a2"];
export const FIRST_BALANCE = 100;
const DIRECTORIES = ["/reg", "/ctr", "/bank", "/seq", "/eph", "/lock", IDEMPOTENT_WRITES_ROOT];
const SEQUENCES = "/seq/n-";
const EPHEMERALS = "/eph";
const LOCKS = "/lock";

/** Creates the nodes that the actions use, `batchSize` at a time. Returns true once all of them exist. */
export async function prepare({ caller }: Actor, batchSize: number): Promise<boolean> {
  const initialNodes = [
    ...DIRECTORIES.map((path) => ({ path, value: "" })),
    ...COUNTERS.map((path) => ({ path, value: "0" })),
    ...ACCOUNTS.map((path) => ({ path, value: String(FIRST_BALANCE) })),
  ];
  for (let from = 0; from < initialNodes.length; from += batchSize) {
    const batch = initialNodes.slice(from, from + batchSize);
    const before = await Promise.all(batch.map(({ path }) => caller.exists(path)));
    const missing = batch.filter((_, at) => before[at]?.outcome === "ok" && before[at]?.stat === null);
    await Promise.all(missing.map(({ path, value }) => caller.create(path, { value })));
    const after = await Promise.all(batch.map(({ path }) => caller.exists(path)));
    if (after.some(({ stat }) => stat === null)) return false;
  }
  return true;
}

const writeKey: Action = async ({ caller, rng }) => {
  const path = rng.pick(KEYS);
  const value = rng.chance(0.1) ? "x".repeat(rng.between(500, 3000)) : "";
  const choice = rng.int(10);
  if (choice < 2) return caller.create(path, { value });
  if (choice < 3) return caller.delete(path);
  if (choice < 4) return caller.delete(path, { version: rng.int(4) });
  return caller.setData(path, { value });
};

const readKey: Action = async ({ caller, rng }) => {
  const path = rng.pick(KEYS);
  const watch = rng.chance(0.3);
  return rng.chance(0.7) ? caller.getData(path, { watch }) : caller.exists(path, { watch });
};

const compareAndSet: Action = async ({ caller, rng }) => {
  const path = rng.pick(KEYS);
  const read = await caller.getData(path);
  if (read.stat !== null) await caller.setData(path, { version: read.stat.version });
};

const readAfterSync: Action = async ({ caller, rng }) => {
  const [, read] = await Promise.all([caller.sync(), caller.getData(rng.pick(KEYS))]);
  return read;
};

/** Pipelines several calls, which must be executed and answered in order. */
const pipeline: Action = async (actor) => {
  const calls: Promise<unknown>[] = [];
  for (let left = actor.rng.between(2, 12); left > 0; left--) {
    calls.push(actor.rng.pick([writeKey, readKey, addToSequence, listSequence])(actor));
  }
  await Promise.all(calls);
};

/** Pipelines enough writes to overflow a small in-memory committed log or a small pooled buffer. */
export const burst: Action = async ({ caller, rng }) => {
  const path = rng.pick(KEYS);
  const value = "x".repeat(rng.pick([0, 200]));
  const calls = [caller.create(path)];
  for (let left = rng.between(10, 40); left > 0; left--) calls.push(caller.setData(path, { value }));
  await Promise.all(calls);
};

export function numberIn(data: string): number {
  return Number.parseInt(data, 10);
}

const count: Action = async ({ caller, rng }) => {
  const path = rng.pick(COUNTERS);
  const read = await caller.getData(path);
  if (read.stat === null) return;
  await caller.setData(path, { value: String(numberIn(read.returnedData) + 1), version: read.stat.version });
};

const transfer: Action = async ({ caller, rng }) => {
  const from = rng.pick(ACCOUNTS);
  const to = rng.pick(ACCOUNTS.filter((path) => path !== from));
  const [source, target] = await Promise.all([caller.getData(from), caller.getData(to)]);
  if (source.stat === null || target.stat === null) return;
  const amount = rng.between(1, 10);
  const part = (read: Operation, change: number) => ({
    kind: "setData" as const,
    path: read.path,
    data: String(numberIn(read.returnedData) + change),
    version: read.stat?.version ?? -1,
  });
  const parts = [part(source, -amount), part(target, amount)];
  // Sometimes add a part that makes the entire multi fail.
  if (rng.chance(0.1)) parts.push({ ...part(source, 0), version: 1_000_000 });
  await caller.multi(parts);
};

const audit: Action = ({ caller }) => caller.multiRead(ACCOUNTS);

const addToSequence: Action = ({ caller }) => caller.create(SEQUENCES, { mode: CreateMode.PERSISTENT_SEQUENTIAL });

const listSequence: Action = ({ caller, rng }) => caller.getChildren("/seq", { watch: rng.chance(0.2) });

const trimSequence: Action = async ({ caller, rng }) => {
  const { children } = await caller.getChildren("/seq");
  const oldest = children.slice(0, 3);
  if (children.length > 10 && oldest.length > 0) await caller.delete(`/seq/${rng.pick(oldest)}`);
};

const ephemeral: Action = async ({ caller, rng }) => {
  const path = `${EPHEMERALS}/e${rng.int(6)}`;
  if (rng.chance(0.6)) return caller.create(path, { mode: CreateMode.EPHEMERAL });
  if (rng.chance(0.5)) return caller.exists(path, { watch: true });
  return caller.delete(path);
};

const listEphemerals: Action = ({ caller, rng }) => caller.getChildren(EPHEMERALS, { watch: rng.chance(0.3) });

const LOCK_ROUNDS = 4;
const LOCK_WAIT_MS = 1500;
/** The maximum relative difference between client and server clock rates. */
const CLOCK_TOLERANCE = 0.01;

/**
 * The lock recipe: the lowest ephemeral sequential node holds the lock, and each other client watches its predecessor.
 */
const lock: Action = async (actor) => {
  const { caller, rng } = actor;
  const created = await caller.create(`${LOCKS}/l-`, { mode: CreateMode.EPHEMERAL_SEQUENTIAL });
  // The lock node may have been created under an unknown name. Only closing the session would release it.
  if (created.outcome === "unknown") return actor.abandonSession();
  if (created.outcome !== "ok") return;
  const ownName = created.createdPath.slice(LOCKS.length + 1);
  for (let round = 0; round < LOCK_ROUNDS; round++) {
    const remainingMs = caller.session.remainingMs();
    const list = await caller.getChildren(LOCKS);
    if (list.outcome !== "ok" || !list.children.includes(ownName)) break;
    const before = list.children[list.children.indexOf(ownName) - 1];
    if (before === undefined) {
      await holdLock(actor, created.createdPath, remainingMs);
      break;
    }
    const watched = await caller.exists(`${LOCKS}/${before}`, { watch: true });
    if (watched.stat !== null) await actor.watchOrSleep(rng.ms(LOCK_WAIT_MS / 2, LOCK_WAIT_MS));
  }
  const released = await caller.delete(created.createdPath);
  if (released.outcome === "unknown" || released.outcome === "unsent") await actor.abandonSession();
};

/**
 * Holds the lock briefly, and records the interval in which the client could rely on holding it.
 *
 * @param remainingMs how long the session was guaranteed to last when the client listed the lock nodes
 */
async function holdLock(actor: Actor, path: string, remainingMs: number): Promise<void> {
  const { caller, rng, nowMs } = actor;
  const fromMs = nowMs();
  const safeUntilMs =
    fromMs + Math.min(remainingMs, caller.session.remainingMs()) * (1 - CLOCK_TOLERANCE) - actor.leaderLagMs;
  await actor.sleep(rng.ms(0, 30));
  actor.recordLockInterval({ session: caller.session.name, path, fromMs, toMs: Math.min(nowMs(), safeUntilMs) });
}

/** Sets a persistent recursive watch on /reg while performing a few reads and writes of the nodes below it. */
const watchSubtree: Action = async (actor) => {
  const watch = await actor.caller.watchSubtree(REGISTERS);
  if (watch === null) return;
  for (let left = actor.rng.between(1, 6); left > 0; left--) await actor.rng.pick([writeKey, readKey])(actor);
  await watch.close();
};

const leave: Action = ({ abandonSession }) => abandonSession();

/** All actions with their relative frequencies. */
export const ACTIONS: Readonly<Record<string, { readonly action: Action; readonly weight: number }>> = {
  writeKey: { action: writeKey, weight: 20 },
  readKey: { action: readKey, weight: 20 },
  compareAndSet: { action: compareAndSet, weight: 8 },
  readAfterSync: { action: readAfterSync, weight: 6 },
  pipeline: { action: pipeline, weight: 5 },
  count: { action: count, weight: 8 },
  transfer: { action: transfer, weight: 8 },
  audit: { action: audit, weight: 4 },
  addToSequence: { action: addToSequence, weight: 6 },
  listSequence: { action: listSequence, weight: 3 },
  trimSequence: { action: trimSequence, weight: 4 },
  ephemeral: { action: ephemeral, weight: 8 },
  listEphemerals: { action: listEphemerals, weight: 3 },
  lock: { action: lock, weight: 6 },
  watchSubtree: { action: watchSubtree, weight: 3 },
  leave: { action: leave, weight: 1 },
  safeWrite: { action: safeWrite, weight: 8 },
  burst: { action: burst, weight: 2 },
};

/** Syncs and reads every node once more. This must succeed after the faults have ended. */
export async function finalRead(actor: Actor): Promise<boolean> {
  const { caller } = actor;
  const calls = [caller.sync()];
  for (const path of [...KEYS, ...COUNTERS, ...ACCOUNTS]) calls.push(caller.getData(path));
  for (const path of DIRECTORIES) calls.push(caller.getChildren(path));
  const results = await Promise.all(calls);
  const isAnswered = results.every(({ outcome }) => outcome === "ok" || outcome === "refused");
  return isAnswered && (await guaranteedDeletesDone(actor));
}
