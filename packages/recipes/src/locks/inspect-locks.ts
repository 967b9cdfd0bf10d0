import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import {
  type Deadline,
  NO_TIMEOUT,
  type OptionNames,
  WAIT_OPTIONS,
  withDeadline,
  withJson,
} from "@vivarium/client/internal";
import { checkRecipeArguments, describeValue } from "../core/arguments.ts";
import { mapKeyOf } from "../core/hash.ts";
import { pagesOfNames } from "../core/pages-of-names.ts";
import { checkChroot } from "../core/parents.ts";
import { type Contender, contendersOf, type Member, NodeNames, WaitQueue } from "../locking/index.ts";
import { isOwnershipName } from "../queues/claim.ts";
import { type ContenderKind, parseContender } from "./contender-kinds.ts";
import { countHolders, semaphoreMutexOf, semaphoreWaiters } from "./holder-count.ts";
import { MUTEX_NAMES } from "./mutex.ts";

/** The names of all recipes and formats, for reading only. */
class AnyNames extends NodeNames<string> {
  override parse(name: string): Member<ContenderKind> | undefined {
    return parseContender(name);
  }
}

class AnyWaitQueue extends WaitQueue {
  constructor(zk: ZooKeeper, path: string) {
    super(zk, path, { names: new AnyNames(MUTEX_NAMES) });
  }

  /** `onContender` sees each page before the next one is read, and can thus limit the memory of long names. */
  override async *memberPages(deadline: Deadline): AsyncGenerator<Member[], void, undefined> {
    const pages = pagesOfNames(this.zk, this.path, NO_TIMEOUT);
    let page = await deadline.wait(pages.next());
    if (page.done === true) await deadline.wait(checkChroot(this.zk));
    for (; page.done !== true; page = await deadline.wait(pages.next())) yield this.membersOf(page.value);
  }

  override membersOf(children: readonly string[]): Member[] {
    return super.membersOf(children.filter((name) => !isOwnershipName(name)));
  }
}

/** The holders and waiters of one lock. */
export interface InspectedLock {
  /** The path of the lock. */
  readonly path: string;
  /**
   * The exclusive holder, all readers that hold the lock, the leader, the holders of a semaphore's leases, the members of a
   * double barrier, or the consumers that run a queue's jobs. Their `kind` is "exclusive", "shared", "candidate", "lease",
   * "member" or "job", or "unknown" for the nodes of another recipe.
   */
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
  /**
   * Cycles in the wait-for graph. No participant is listed twice: a cycle that shares a participant with a listed one
   * is omitted.
   */
  readonly deadlocks: readonly (readonly DeadlockParticipant[])[];
}

/** The options of {@link inspectLocks}. */
export interface InspectLocksOptions extends WaitOptions {
  /**
   * Called for each holder and waiter as it is read, and again if a connection loss repeats the read. An error that it
   * throws ends the inspection, so it can limit the memory of a report on locks that other clients control.
   */
  readonly onContender?: ((contender: Contender) => void) | undefined;
}

const OPTIONS: OptionNames<InspectLocksOptions> = { ...WAIT_OPTIONS, onContender: true };

/**
 * Returns the holders and waiters of each lock, in any format, and the deadlocks among them.
 *
 * A reported deadlock is a hint. The locks are not read atomically, so it may already be resolved. Participants are
 * identified by session and holder id, so independent tasks in one process count as one participant. A participant that
 * waits for a lock that it holds itself is not reported, because that is how two such tasks take turns.
 *
 * Only mutexes, read-write locks and semaphores with one lease count for deadlocks. The standby of an election is not
 * blocked, but an election in which only Curator's `LeaderSelector` or kazoo's `Election` takes part cannot be told from
 * a mutex.
 *
 * @throws AbortError, RequestTimeoutError, ForeignNodeError, MissingChrootError, NoAuthError
 * @example
 * const { locks, deadlocks } = await inspectLocks(zk, ["/locks/a", "/locks/b"]);
 * console.log(locks[0]?.holders, deadlocks);
 */
export async function inspectLocks(
  zk: ZooKeeper,
  paths: readonly string[],
  options: InspectLocksOptions = {},
): Promise<LockReport> {
  const op = "inspectLocks";
  if (!Array.isArray(paths)) {
    throw new TypeError(
      `${op}: the paths are ${describeValue(paths)}; expected an array, as in ${op}(zk, ["/locks/a"])`,
    );
  }
  const [firstPath = "/"] = paths;
  for (const path of [firstPath, ...paths]) checkRecipeArguments(op, zk, path);
  return withDeadline(zk, options, { op, path: firstPath, optionNames: OPTIONS }, async (deadline) => {
    const locks: InspectedLock[] = [];
    const { onContender } = options;
    for (const path of [...paths]) {
      const contenders = await contendersOf(new AnyWaitQueue(zk, path), deadline, onContender);
      const count = await deadline.retry((limits) => countHolders(zk, { path, contenders }, limits));
      locks.push({ path, holders: contenders.slice(0, count), waiting: contenders.slice(count) });
    }
    return { locks, deadlocks: reportOf(locks).deadlocks };
  });
}

/** Finds the deadlocks among these locks. In the report, each semaphore is one lock, at the path of its leases. */
export function reportOf(inspected: readonly InspectedLock[]): LockReport {
  const locks = withoutSemaphoreMutexes(inspected);
  return { locks, deadlocks: findCycles(locks.filter(blocksWaiters)) };
}

/** The waiters of a semaphore's mutex really wait for the holders of its leases, and not for the waiter that has the mutex. */
function withoutSemaphoreMutexes(locks: readonly InspectedLock[]): InspectedLock[] {
  const byPath = new Map(locks.map((lock) => [mapKeyOf(lock.path), lock]));
  for (const lock of locks.filter(({ holders }) => holders[0]?.kind === "lease")) {
    const mutex = byPath.get(mapKeyOf(semaphoreMutexOf(lock.path)));
    if (mutex === undefined) continue;
    byPath.delete(mapKeyOf(mutex.path));
    byPath.set(mapKeyOf(lock.path), {
      ...lock,
      waiting: semaphoreWaiters(lock.waiting, [...mutex.holders, ...mutex.waiting]),
    });
  }
  return [...byPath.values()];
}

/** Whether a waiter can go on only after each holder has released the lock. */
function blocksWaiters({ holders, waiting }: InspectedLock): boolean {
  // Any one of several leases would do for the waiter of a semaphore.
  const kinds = holders.length === 1 ? ["exclusive", "shared", "lease"] : ["exclusive", "shared"];
  return [...holders, ...waiting].every(({ kind }) => kinds.includes(kind));
}

const ownerOf = ({ sessionId, holder }: Pick<Contender, "sessionId" | "holder">): string => `${sessionId} ${holder}`;

/** A vertex of the wait-for graph. */
interface Participant {
  /** The waits that the search has yet to follow, last first. All waiters of a lock share its list of holders. */
  readonly waits: { readonly waiter: DeadlockParticipant; readonly holders: Participant[] }[];
  /** "done" means that it is in a reported cycle, or in no other cycle. */
  state: "new" | "on trail" | "done";
}

/**
 * Finds cycles that share no participant, by depth-first search. Time and output are linear in the number of
 * contenders, although the graph has an edge from each waiter of a lock to each of its holders. The search keeps its
 * own stack, because a chain of waits can be longer than the call stack.
 */
function findCycles(locks: readonly InspectedLock[]): DeadlockParticipant[][] {
  const cycles: DeadlockParticipant[][] = [];
  for (const start of participantsOf(locks)) {
    const trail = start.state === "new" ? [start] : [];
    for (let current = trail.at(-1); current !== undefined; current = trail.at(-1)) {
      current.state = "on trail";
      const next = nextAwaited(current);
      if (next?.state === "new") {
        trail.push(next);
        continue;
      }
      const finished = trail.splice(trail.lastIndexOf(next ?? current));
      for (const participant of finished) participant.state = "done";
      if (next !== undefined) cycles.push(finished.flatMap(({ waits }) => waits.at(-1)?.waiter ?? []));
    }
  }
  return cycles;
}

function participantsOf(locks: readonly InspectedLock[]): Iterable<Participant> {
  const participants = new Map<string, Participant>();
  const participantOf = (contender: Contender): Participant => {
    const key = mapKeyOf(ownerOf(contender));
    return participants.getOrInsert(key, { waits: [], state: "new" });
  };
  for (const lock of locks) {
    const holders = [...new Set(lock.holders.map(participantOf))].reverse();
    for (const contender of lock.waiting) {
      const { sessionId, holder } = contender;
      // A persistent node has no session that could wait.
      if (sessionId === 0n) continue;
      participantOf(contender).waits.push({ waiter: withJson({ sessionId, holder, waitsFor: lock.path }), holders });
    }
  }
  return participants.values();
}

/**
 * Returns another participant that this one waits for and that is not done. It removes the waits and holders that it
 * passes, so that the search looks at each only once.
 */
function nextAwaited(participant: Participant): Participant | undefined {
  const { waits } = participant;
  for (let wait = waits.at(-1); wait !== undefined; wait = waits.at(-1)) {
    const { holders } = wait;
    const at = holders.length - (holders.at(-1) === participant ? 2 : 1);
    const holder = holders[at];
    if (holder === undefined) waits.pop();
    else if (holder.state === "done") holders.splice(at, 1);
    else return holder;
  }
  return undefined;
}
