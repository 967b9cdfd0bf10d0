import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { withDeadline } from "@vivarium/client/internal";
import { checkRecipeArguments, describeValue } from "../core/arguments.ts";
import { type Contender, contendersOf } from "../core/contender.ts";
import { NodeNames } from "../core/node-names.ts";
import { WaitQueue } from "../core/wait-queue.ts";

/** Regular expressions for the node names of all formats. The first match wins. */
const NAMES = new NodeNames({
  curator: { shared: "(?:__READ__|__rlock__)", exclusive: "(?:lock-|__WRIT__|__lock__|latch-|-)" },
});

/** The holders and waiters of one lock. */
export interface InspectedLock {
  /** The path of the lock. */
  readonly path: string;
  /** The exclusive holder, or all readers that hold the lock. */
  readonly holders: readonly Contender[];
  /** The waiters in queue order. */
  readonly waiting: readonly Contender[];
}

/** A participant in a deadlock. It waits for a lock that the next participant in the cycle holds. */
export interface DeadlockParticipant {
  /** The participant's session. */
  readonly sessionId: bigint;
  /** The participant's holder id; see {@link LockOptions.holder}. */
  readonly holder: string;
  /** The path of the lock that the participant waits for. */
  readonly waitsFor: string;
}

/** The result of {@link inspectLocks}. */
export interface LockReport {
  /** One entry for each inspected path. */
  readonly locks: readonly InspectedLock[];
  /** The cycles in the wait-for graph, each listed once. */
  readonly deadlocks: readonly (readonly DeadlockParticipant[])[];
}

/**
 * Returns the holders and waiters of each lock, in any format, and the deadlocks among them.
 *
 * A reported deadlock is a hint. The locks are not read atomically, so it may already be resolved. Participants are
 * identified by session and holder id, so independent tasks in one process count as one participant. A participant that
 * waits for a lock that it holds itself is not reported, because that is how two such tasks take turns.
 *
 * @throws AbortError, RequestTimeoutError, ForeignNodeError, MissingChrootError, NoAuthError
 * @example
 * const { locks, deadlocks } = await inspectLocks(zk, ["/locks/a", "/locks/b"]);
 * console.log(locks[0]?.holders, deadlocks);
 */
export async function inspectLocks(
  zk: ZooKeeper,
  paths: readonly string[],
  options: WaitOptions = {},
): Promise<LockReport> {
  const op = "inspectLocks";
  if (!Array.isArray(paths)) {
    throw new TypeError(
      `${op}: the paths are ${describeValue(paths)}; expected an array, as in ${op}(zk, ["/locks/a"])`,
    );
  }
  const [firstPath = "/"] = paths;
  for (const path of [firstPath, ...paths]) checkRecipeArguments(op, zk, path);
  return withDeadline(zk, options, { op, path: firstPath }, async (deadline) => {
    const locks: InspectedLock[] = [];
    for (const path of paths) {
      const contenders = await contendersOf(new WaitQueue(zk, path, { names: NAMES }), deadline);
      locks.push(inspect(path, contenders));
    }
    return { locks, deadlocks: findCycles(locks) };
  });
}

function inspect(path: string, contenders: readonly Contender[]): InspectedLock {
  const writerAt = contenders.findIndex(({ kind }) => kind === "exclusive");
  const count = writerAt === -1 ? contenders.length : Math.max(1, writerAt);
  return { path, holders: contenders.slice(0, count), waiting: contenders.slice(count) };
}

const ownerOf = ({ sessionId, holder }: Pick<Contender, "sessionId" | "holder">): string => `${sessionId} ${holder}`;

interface Wait {
  readonly owner: DeadlockParticipant;
  /** The holders of the awaited lock. */
  readonly on: readonly string[];
}

function findCycles(locks: readonly InspectedLock[]): DeadlockParticipant[][] {
  const waits = new Map<string, Wait[]>();
  for (const { path, holders, waiting } of locks) {
    for (const { sessionId, holder } of waiting) {
      // A persistent node has no session that could wait.
      if (sessionId === 0n) continue;
      const key = ownerOf({ sessionId, holder });
      const on = [...new Set(holders.map(ownerOf))].filter((other) => other !== key);
      const wait = { owner: { sessionId, holder, waitsFor: path }, on };
      waits.set(key, [...(waits.get(key) ?? []), wait]);
    }
  }
  const cycles: DeadlockParticipant[][] = [];
  const done = new Set<string>();
  const follow = (key: string, trail: { key: string; owner: DeadlockParticipant }[]): void => {
    const from = trail.findIndex((step) => step.key === key);
    if (from !== -1) {
      cycles.push(trail.slice(from).map(({ owner }) => owner));
      return;
    }
    if (done.has(key)) return;
    for (const { owner, on } of waits.get(key) ?? []) for (const next of on) follow(next, [...trail, { key, owner }]);
    done.add(key);
  };
  for (const key of waits.keys()) follow(key, []);
  return cycles;
}
