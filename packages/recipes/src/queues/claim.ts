import {
  AbortError,
  type ACL,
  BadArgumentsError,
  BadVersionError,
  ConnectionLossError,
  CreateMode,
  NodeExistsError,
  NoNodeError,
  QuotaExceededError,
  RequestError,
  SessionExpiredError,
  type Stat,
  type Transaction,
} from "@vivarium/client";
import {
  type Deadline,
  ignoring,
  isSessionReplaced,
  NO_TIMEOUT,
  retry,
  retryInSession,
  SEND_ONCE,
} from "@vivarium/client/internal";
import { cleanUpInBackground } from "../core/clean-up.ts";
import { NotHeldError, nullIfMissing, RecipeError } from "../core/errors.ts";
import { aclOption, createParent, MAX_PARENT_CREATIONS, type ParentOptions, withParent } from "../core/parents.ts";
import { withIndex } from "../core/transaction-prefix.ts";
import { LockHandle } from "../locking/index.ts";
import { createDeadLetter } from "./dead-letters.ts";
import type { Entry } from "./entry-names.ts";
import { aclForMove, type EntryStore, readNode } from "./entry-store.ts";
import { describeFailure, type FailureDescription, isUnrecoverable } from "./failure-description.ts";

/** The data version of the locks of this library. Curator and kazoo leave theirs at 0. */
const LOCK_VERSION = 1;
/** The number of operations that remove the entry, at the start of a transaction. */
const OWN_OPERATIONS = 3;
/** The largest body that fits into one transaction twice, within the default `jute.maxbuffer`. */
const MAX_REPEATED_BYTES = 400_000;

/** The nodes of one acquisition. */
interface ClaimNodes<T> {
  readonly store: EntryStore<T>;
  readonly entry: Entry;
  readonly entryPath: string;
  readonly lockPath: string;
  readonly ownerPath: string;
  readonly body: Buffer | null;
  /** The data version of the entry during this acquisition. */
  readonly entryVersion: number;
  /** Whether the previous consumer lost the entry without recording an outcome. */
  readonly wasAbandoned: boolean;
  /** Whether a release leaves the entry's version odd, so that the next consumer counts a failed attempt. */
  hasUnrecordedFailure: boolean;
}

interface LockRequest {
  /** The data version of the entry when it was read. */
  readonly readVersion: number;
  /** The data of the lock. */
  readonly holder: string | null;
  /** If set, the transaction also creates the parent of the locks. */
  readonly newParent: ParentOptions | undefined;
}

/** Whether a child of the locks' parent is an ownership node; see {@link Claim}. */
export const isOwnershipName = (name: string): boolean => /\d{9}\.[0-9a-f]{16}$/.test(name);

const isChanged = (error: unknown): error is RequestError =>
  error instanceof NoNodeError || error instanceof BadVersionError;

/** Whether a smaller write may succeed. The client refuses a request above `maxRequestBytes` with BadArgumentsError. */
const isRefusedForSize = (error: unknown): boolean =>
  (error instanceof QuotaExceededError || error instanceof BadArgumentsError) && !error.mayHaveHappened;

/**
 * One acquisition of a queue entry.
 *
 * ```text
 * /queues/mail            /queues/mail-locks
 *   queue-0000000007        queue-0000000007             the lock, which Curator and kazoo also use
 *   queue-0000000008        queue-0000000007.9f2c41d0…   the ownership node, unique to this acquisition
 * ```
 *
 * Every consumer of an entry uses the same lock path, so the path does not identify an acquisition. Each transaction
 * that ends one therefore has three conditions, which the server checks atomically:
 *
 * - The ownership node exists. It is gone after the session ends, and after the transaction was applied once.
 * - The entry's version is unchanged. It differs if an operator deleted the lock and this library took the entry again.
 * - The lock's version is 1. It is 0 if an operator deleted the lock and Curator or kazoo took the entry.
 *
 * Such a transaction is thus safe to send even if the lock counts as lost, as it does after a blocked event loop.
 *
 * Taking an entry makes its version odd, and releasing a lock that is not lost makes the version even. An unlocked entry
 * with an odd version was thus abandoned by a consumer that crashed, lost the lock, or could not record an outcome.
 * One write by another client looks the same. Any other mark would add writes to every job.
 *
 * A queue must be able to drain at a hard quota. One free node is enough for a claim: Vivarium lets a multi exceed a
 * limit by two ephemeral nodes, and Apache checks each operation against the usage before its transaction. A claim
 * without data passes any byte limit.
 */
export class Claim<T> {
  readonly nodes: ClaimNodes<T>;
  readonly #lock: LockHandle;
  #isEnded = false;
  #hasOutcome = false;
  /** The number of writes that may have ended the claim: they are in flight, or their outcome is unknown. */
  #possibleEnds = 0;
  /** The writes in progress that would end the claim. */
  readonly #pendingEnds = new Set<Promise<void>>();
  /** The error for the job's writes after its timeout. The worker still holds the lock, to record the failure. */
  #lateWriteError: NotHeldError | undefined;
  /** Why the work on the entry should stop, apart from a loss that the lock has detected itself. */
  #cancellation: Error | undefined;
  #controller: AbortController | undefined;

  private constructor(nodes: ClaimNodes<T>, lock: LockHandle) {
    this.nodes = nodes;
    this.#lock = lock;
  }

  /**
   * Reads and locks an entry. Returns null if it is locked or gone. Once the lock is requested, this no longer observes
   * the deadline, so a caller that stops waiting must release the result.
   * @param dataBytes The size of the entry's data, if known.
   */
  static async acquire<T>(
    store: EntryStore<T>,
    entry: Entry,
    deadline: Deadline,
    dataBytes?: number,
  ): Promise<Claim<T> | null> {
    const { settings, locks } = store;
    const { zk } = settings;
    const entryPath = store.pathOf(entry);
    const lockPath = `${locks.path}/${entry.name}`;
    let holder: string | null = settings.holder;
    let newParent: ParentOptions | undefined;
    for (let parentCreations = 0; ;) {
      const node = await readNode(zk, entryPath, deadline, dataBytes);
      if (node === null) {
        store.followedBacklog?.forget(entry);
        return null;
      }
      const wasAbandoned = Claim.isAbandoned(node.stat);
      const nodes = {
        store,
        entry,
        entryPath,
        lockPath,
        ownerPath: `${lockPath}.${Buffer.from(zk.environment.random.bytes(8)).toString("hex")}`,
        body: node.data,
        entryVersion: node.stat.version + (wasAbandoned ? 2 : 1),
        wasAbandoned,
        hasUnrecordedFailure: wasAbandoned,
      };
      deadline.check();
      try {
        const stat = await lock(nodes, { readVersion: node.stat.version, holder, newParent });
        if (stat === null) continue;
        const { czxid: token, ephemeralOwner: sessionId } = stat;
        const remove = (): Promise<void> => unlock(nodes, stat, handle?.isLost === true);
        const ownNode = { path: lockPath, name: entry.name, kind: "entry", sequence: 0, token, sessionId, remove };
        const handle = LockHandle.take(locks, ownNode, settings.lockOptions);
        if (handle !== null) return new Claim(nodes, handle);
        await remove();
      } catch (error) {
        if (
          error instanceof QuotaExceededError &&
          error.op === "setData" &&
          error.path === lockPath &&
          holder !== null
        ) {
          holder = null;
        } else if (error instanceof NodeExistsError && error.path === locks.path) {
          newParent = undefined;
        } else if (error instanceof NodeExistsError || (isChanged(error) && error.index === 0)) {
          return null;
        } else if (!(error instanceof NoNodeError) || parentCreations++ === MAX_PARENT_CREATIONS) {
          throw error;
        } else if (newParent === undefined) {
          // A separate creation of the parent could use up the last free node.
          newParent = await store.sharedParentOptions(locks.path, deadline);
        } else {
          await createParent(zk, locks.path, newParent);
          newParent = undefined;
        }
      }
    }
  }

  /** Whether the last consumer of an entry that is not locked ended without releasing it. */
  static isAbandoned({ version }: Stat): boolean {
    return version % 2 !== 0;
  }

  /** The number of this attempt, starting at 1. An abandoned attempt counts as failed. */
  get attempt(): number {
    return this.nodes.entry.failures + (this.nodes.wasAbandoned ? 2 : 1);
  }

  /** Whether the entry was removed, moved or released. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  get isHeld(): boolean {
    return this.#possibleEnds === 0 && !this.hasTimedOut && this.#lock.isHeld;
  }

  get hasTimedOut(): boolean {
    return this.#lateWriteError !== undefined;
  }

  /** Whether the lock is lost, and no write has removed or moved the entry. */
  get isForfeited(): boolean {
    return this.#lock.isLost && !this.#hasOutcome;
  }

  /** Aborted on a loss of the lock, a cancellation or a timeout. It is created on first use, because it needs a watch. */
  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      const controller = new AbortController();
      const { signal } = this.#lock;
      this.#controller = controller;
      signal.addEventListener("abort", () => controller.abort(signal.reason), { once: true });
      if (signal.aborted) controller.abort(signal.reason);
      if (this.#cancellation !== undefined) controller.abort(this.#cancellation);
    }
    return this.#controller.signal;
  }

  /** Aborted when the lock is lost, and a write that ends the claim cannot succeed or reach a server. It needs no watch. */
  get unreachableSignal(): AbortSignal {
    return this.#lock.unreachableSignal;
  }

  /** Returns the error of the abandoned previous attempt. It is known only if this queue object has postponed it. */
  previousError(): unknown {
    const { store, entryPath } = this.nodes;
    const failure = store.settings.skipped.failureOf(entryPath);
    if (failure !== undefined) return failure.error;
    const loss = "lost its session or lock to an outage or a blocked event loop";
    return new RecipeError(entryPath, `the consumer of ${entryPath} crashed or ${loss}, or the entry was edited`);
  }

  /** Whether `error` reports, or was caused by, the loss of this claim's lock, as opposed to any other lock. */
  isOwnLoss(error: unknown): boolean {
    const loss = error instanceof AbortError ? error.cause : error;
    return loss instanceof NotHeldError && loss.path === this.nodes.lockPath;
  }

  /** Aborts `signal` and releases the entry. */
  cancel(reason: Error): Promise<void> {
    this.#abort(reason);
    return this.release();
  }

  /**
   * Aborts `signal` and takes the entry away from its job, but keeps the lock. Resolves once the job's earlier writes have
   * settled, so that `isEnded` shows whether one of them has succeeded.
   */
  async timeOut(reason: Error): Promise<void> {
    this.#lateWriteError = new NotHeldError(this.nodes.lockPath, "released");
    this.#abort(reason);
    await Promise.allSettled(this.#pendingEnds);
  }

  /** @throws NotHeldError after `timeOut` */
  assertInTime(): void {
    if (this.#lateWriteError !== undefined) throw this.#lateWriteError;
  }

  #abort(reason: Error): void {
    this.#cancellation ??= reason;
    this.#controller?.abort(reason);
  }

  /** Makes the next consumer count this attempt as failed, if the entry is released without a recorded outcome. */
  markFailed(): void {
    this.nodes.hasUnrecordedFailure = true;
  }

  /** Leaves a failure to a later claim, because a quota has no capacity for its record. The caller must release the entry. */
  postponeFailure(error: unknown): void {
    const { store, entryPath } = this.nodes;
    this.markFailed();
    store.settings.skipped.postpone(entryPath, { error });
  }

  /** Unlocks the entry. It resolves only when the lock is gone, so callers must limit their wait. */
  release(): Promise<void> {
    this.#isEnded = true;
    return this.#lock.startRelease();
  }

  /**
   * Removes the entry and its lock, together with the writes of `build`.
   * @throws NotHeldError, or the error of the failing operation
   */
  done(deadline: Deadline, build?: (tx: Transaction) => void): Promise<void> {
    const buildInTime = (tx: Transaction): void => {
      // The job can time out while the transaction waits to be sent or resent.
      this.assertInTime();
      build?.(tx);
    };
    return this.#end(() => this.#commit(deadline, buildInTime, { freesCapacity: true }));
  }

  /**
   * Like `done`, but without a deadline and without the journal, which makes it cheaper. The ownership node makes a resend
   * harmless. If that node is gone after a lost response, the first send is assumed to have deleted it.
   */
  acknowledge(): Promise<void> {
    const { store, lockPath } = this.nodes;
    const { zk } = store.settings;
    const remove = async (isInDoubt: boolean): Promise<void> => {
      try {
        await this.#addRemoval(zk.multi()).commit(SEND_ONCE);
      } catch (error) {
        if (!isChanged(error)) throw error;
        if (!(isInDoubt && error.index === 0)) throw new NotHeldError(lockPath, "deleted");
      }
    };
    return this.#end(() => retryInSession(zk, remove));
  }

  /** Moves the entry to the end of the queue without counting a failure. */
  requeue(deadline: Deadline): Promise<void> {
    const { store, entry, body } = this.nodes;
    const { format, names, clock } = store.settings;
    // An abandoned attempt is recorded only in the old entry's version, so the new name must count it.
    const failures = format === "zookeeper" ? 0 : this.attempt - 1;
    return this.#move(deadline, async (acl) => {
      const rank = names.isRankedByTime === true ? await clock.nowMs(deadline) : entry.rank;
      const dueMs = names.isRankedByTime === true ? rank : entry.dueMs;
      await this.#commit(deadline, (tx) => store.create(tx, { id: entry.id, rank, dueMs, failures }, body, acl));
    });
  }

  /** Records that this attempt failed. */
  fail(error: unknown, deadline: Deadline): Promise<void> {
    return this.#recordFailure(error, this.attempt, "error", deadline);
  }

  /** Records that the previous attempt was abandoned. */
  failPrevious(deadline: Deadline): Promise<void> {
    const { store, entryPath } = this.nodes;
    const ending = store.settings.skipped.failureOf(entryPath) === undefined ? "crash" : "error";
    return this.#recordFailure(this.previousError(), this.attempt - 1, ending, deadline);
  }

  /** Schedules the attempt after number `failures`, or creates a dead letter. */
  #recordFailure(error: unknown, failures: number, ending: "error" | "crash", deadline: Deadline): Promise<void> {
    const { store, entry, body } = this.nodes;
    const { settings } = store;
    if (failures >= settings.maxAttempts || isUnrecoverable(error)) {
      return this.moveToDeadLetters(error, failures, deadline);
    }
    return this.#move(deadline, async (acl) => {
      const dueMs = (await settings.clock.nowMs(deadline)) + settings.backoffMs(failures);
      // A job that blocks the event loop ends the locks of all jobs in its process, as a crash does. A job that only
      // throws harms no other, so it need not run alone again before its last attempt.
      const crashes = ending === "crash" || this.#lock.isLost ? entry.crashes + 1 : Math.min(entry.crashes, 1);
      await this.#commit(deadline, (tx) => store.create(tx, { ...entry, failures, crashes, dueMs }, body, acl));
    });
  }

  moveToDeadLetters(failure: unknown, attempts: number, deadline: Deadline): Promise<void> {
    const { store, entry, body } = this.nodes;
    const { zk, names, deadLetterPath } = store.settings;
    const fullDescription = describeFailure(failure);
    return this.#move(deadline, async (acl) => {
      const parentOptions = await store.sharedParentOptions(deadLetterPath, deadline);
      const write = (description: FailureDescription): Promise<void> =>
        withParent(zk, deadLetterPath, parentOptions, () =>
          this.#commit(deadline, (tx) =>
            createDeadLetter(tx, deadLetterPath, { entry, names, body, acl, attempts, description }),
          ),
        );
      try {
        await write(fullDescription);
      } catch (error) {
        if (!isRefusedForSize(error)) throw error;
        // The cause and the stack must not keep an entry in the queue.
        await write({ error: fullDescription.error });
      }
    });
  }

  #move(deadline: Deadline, write: (acl: ACL[] | undefined) => Promise<void>): Promise<void> {
    const { store, entryPath } = this.nodes;
    return this.#end(async () => write(await aclForMove(store.settings, entryPath, deadline)));
  }

  async #end(write: () => Promise<void>): Promise<void> {
    const ending = this.#endIn(write);
    this.#pendingEnds.add(ending);
    try {
      await ending;
    } finally {
      this.#pendingEnds.delete(ending);
    }
  }

  /** Ends the claim through `write`. If the lock turns out to be lost, whatever remains of it is released. */
  async #endIn(write: () => Promise<void>): Promise<void> {
    this.#possibleEnds++;
    try {
      await this.#lock.releaseIn(write).catch((error) => {
        // The lock ended with the session and nothing was written, so report NotHeldError.
        if (error instanceof SessionExpiredError && !error.mayHaveHappened) this.#lock.assertHeld();
        throw error;
      });
      this.#isEnded = true;
      this.#hasOutcome = true;
    } catch (error) {
      if (!(error instanceof RequestError && error.mayHaveHappened)) this.#possibleEnds--;
      if (this.isOwnLoss(error) && error !== this.#lateWriteError && !this.#isEnded) {
        cleanUpInBackground(this.nodes.store.settings, this.cancel(error as NotHeldError));
      }
      throw error;
    }
  }

  #addRemoval(tx: Transaction): Transaction {
    const { entryPath, lockPath, ownerPath, entryVersion } = this.nodes;
    tx.delete(ownerPath).delete(lockPath, { version: LOCK_VERSION }).delete(entryPath, { version: entryVersion });
    return tx;
  }

  async #commit(
    deadline: Deadline,
    build?: (tx: Transaction) => void,
    options = { freesCapacity: false },
  ): Promise<void> {
    const { store, lockPath } = this.nodes;
    try {
      await store.settings.journal.commit(
        (tx) => {
          this.#lock.assertNotGone();
          this.#addRemoval(tx);
          build?.(tx);
          return tx;
        },
        deadline,
        options,
      );
    } catch (error) {
      if (!(error instanceof RequestError) || error.index === undefined) throw error;
      if (error.index >= OWN_OPERATIONS) throw withIndex(error, error.index - OWN_OPERATIONS);
      throw isChanged(error) && error.index >= 0 ? new NotHeldError(lockPath, "deleted") : error;
    }
  }
}

/**
 * Creates the lock and the ownership node, and makes the entry's version odd, in one transaction.
 * @returns The Stat of either node, as both have the same czxid and owner, or null if the transaction was lost and can be repeated.
 */
async function lock<T>(nodes: ClaimNodes<T>, { readVersion, holder, newParent }: LockRequest): Promise<Stat | null> {
  const { store, entryPath, lockPath, ownerPath, body, wasAbandoned } = nodes;
  const { zk, acl } = store.settings;
  const ephemeral = { mode: CreateMode.EPHEMERAL, ...aclOption(acl) };
  // An odd version takes two writes to become odd again. A byte limit accepts them only if neither changes the size.
  const isTooLarge = wasAbandoned && (body?.length ?? 0) > MAX_REPEATED_BYTES;
  const tx = zk.multi().setData(entryPath, isTooLarge ? null : body, { version: readVersion });
  if (wasAbandoned) tx.setData(entryPath, body);
  if (newParent !== undefined) tx.create(store.locks.path, null, aclOption(newParent.acl));
  try {
    const results = await tx
      .create(lockPath, null, ephemeral)
      .setData(lockPath, holder)
      .create(ownerPath, null, ephemeral)
      .commit(SEND_ONCE);
    // Older Apache servers return no Stat for a create in a multi, so this is the result of the lock's setData.
    return results.at(-2) as Stat;
  } catch (error) {
    if (!(error instanceof ConnectionLossError || isSessionReplaced(zk, error))) throw error;
    return retry(zk, () => zk.exists(ownerPath, { ...NO_TIMEOUT, linearizable: true }));
  }
}

/** Deletes what remains of an acquisition. Resolves once its nodes are gone or the client has terminated. */
async function unlock<T>(nodes: ClaimNodes<T>, owner: Stat, isLost: boolean): Promise<void> {
  const { store, entryPath, lockPath, ownerPath, body, entryVersion, hasUnrecordedFailure } = nodes;
  const { zk } = store.settings;
  const tryUnlock = async (): Promise<void> => {
    const tx = zk.multi().delete(ownerPath).delete(lockPath, { version: LOCK_VERSION });
    if (hasUnrecordedFailure || isLost) tx.check(entryPath, { version: entryVersion });
    else tx.setData(entryPath, body, { version: entryVersion });
    try {
      await tx.commit(SEND_ONCE);
      return;
    } catch (error) {
      if (!isChanged(error)) throw error;
    }
    // An operator may have changed only one of the three nodes. The lock is deleted only in the session that owns it,
    // and this delete is never resent without a new check.
    await zk.delete(ownerPath, SEND_ONCE).catch(nullIfMissing);
    const stat = await zk.exists(lockPath, NO_TIMEOUT);
    if (stat?.czxid === owner.czxid && zk.session.id === owner.ephemeralOwner) {
      await zk.delete(lockPath, { version: stat.version, ...SEND_ONCE }).catch(nullIfMissing);
    }
  };
  await retry(zk, tryUnlock).catch(ignoring(SessionExpiredError));
}
