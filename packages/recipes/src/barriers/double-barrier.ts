import { BadVersionError, NoNodeError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import {
  type Deadline,
  NO_TIMEOUT,
  retryIgnoring,
  retryOnConnectionLoss,
  untilConnected,
  withDeadline,
} from "@vivarium/client/internal";
import { joinWithDeadline } from "../core/acquire.ts";
import { DEFAULT_HOLDER } from "../core/contender.ts";
import { EvictedError } from "../core/errors.ts";
import { LockHandle } from "../core/lock-handle.ts";
import type { LockOptions } from "../core/lock-internals.ts";
import { compareSequence, type Member, NodeNames } from "../core/node-names.ts";
import { until } from "../core/until.ts";
import { type OwnNode, WaitQueue } from "../core/wait-queue.ts";

const NAMES = new NodeNames({ curator: { member: "member-" } });

/** Options for {@link DoubleBarrier}. */
export interface DoubleBarrierOptions extends Pick<LockOptions, "holder" | "acl" | "stopAt"> {
  /** The number of members in a round, at least 1. All processes must use the same value. */
  members: number;
}

/**
 * Synchronizes the start and the end of a computation. `enter` blocks until the required number of members has arrived,
 * and `leave` blocks until all of them have left. The barrier can be reused for further rounds.
 *
 * ```text
 * /jobs/import   "_c_01f7c6de-…-member-0000000008"    data: the last member of the current round
 *   _c_6e3ac9b2-…-member-0000000007                   has entered
 *   _c_01f7c6de-…-member-0000000008                   has entered
 *   _c_99ab0c1f-…-member-0000000009                   waits for the next round
 * ```
 *
 * Invariant: no member passes unless enough members were present at the same time. A round is therefore started by a
 * transaction that checks each member's node. It admits only those members, so one round cannot open the next.
 *
 * Each member lists the others after joining, so the last to arrive sees them all and joining need not wake waiters.
 *
 * @see https://zookeeper.apache.org/doc/current/recipes.html#sc_doubleBarriers
 * @example
 * const barrier = new DoubleBarrier(zk, "/jobs/import", { members: 3 });
 * await barrier.run(() => console.log("all three members have arrived"));
 */
export class DoubleBarrier {
  readonly #queue: WaitQueue;
  readonly #options: DoubleBarrierOptions;

  /**
   * Sends no request.
   * @throws TypeError if `options.members` is not a positive integer
   */
  constructor(zk: ZooKeeper, path: string, options: DoubleBarrierOptions) {
    const { members, acl } = options;
    if (!(Number.isSafeInteger(members) && members > 0))
      throw new TypeError(`members is ${members}; it must be 1 or more`);
    this.#queue = new WaitQueue(zk, path, { names: NAMES, acl });
    this.#options = options;
  }

  /**
   * Joins the barrier and waits for the other members. A caller that times out or aborts is no longer counted.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError, EvictedError, ForeignNodeError, NoAuthError
   */
  enter(options: WaitOptions = {}): Promise<BarrierMembership> {
    const queue = this.#queue;
    const request = { kind: "member", data: this.#options.holder ?? DEFAULT_HOLDER };
    return withDeadline(queue.zk, options, { op: "enter", path: queue.path }, async (deadline) => {
      for (;;) {
        const { ownNode } = await joinWithDeadline(deadline, queue, request);
        const membership = await this.#waitForRound(ownNode, deadline).catch((error) => {
          queue.leave(ownNode.path).catch(() => undefined);
          throw error;
        });
        if (membership !== null) return membership;
        queue.leave(ownNode.path).catch(() => undefined);
      }
    });
  }

  /** Enters the barrier, runs `work`, leaves the barrier, and returns the result of `work`. */
  async run<T>(work: (membership: BarrierMembership) => T | Promise<T>, options?: WaitOptions): Promise<T> {
    const membership = await this.enter(options);
    try {
      return await work(membership);
    } finally {
      await membership.leave();
    }
  }

  /** Waits for the round to start. Returns null if the member's node belongs to a replaced session. */
  async #waitForRound(ownNode: OwnNode, deadline: Deadline): Promise<BarrierMembership | null> {
    const queue = this.#queue;
    for (;;) {
      const last = await until(queue.zk, deadline, async (reader) => {
        if (ownNode.sessionId !== queue.zk.session.id) return null;
        for (;;) {
          const [barrierNode, memberNode] = await Promise.all([reader.data(queue.path), reader.data(ownNode.path)]);
          if (barrierNode === null || memberNode === null) throw new EvictedError(ownNode.path);
          const last = NAMES.parse(barrierNode.data?.toString() ?? "");
          if (last !== undefined && compareSequence(ownNode, last) <= 0) return last;
          const waiting = (await queue.members()).filter(
            (member) => last === undefined || compareSequence(member, last) > 0,
          );
          if (waiting.length < this.#options.members) return undefined;
          await this.#startRound(waiting, barrierNode.stat.version);
        }
      });
      if (last === null) return null;
      const handle = LockHandle.take(queue, ownNode, this.#options);
      if (handle !== null) return new BarrierMembership(queue, handle, last);
      await deadline.wait(untilConnected(queue.zk));
    }
  }

  /** Tries to start a round. The caller's next read shows whether this succeeded or lost a race. */
  async #startRound(waiting: readonly Member[], version: number): Promise<void> {
    const { zk, path } = this.#queue;
    const last = waiting.reduce((a, b) => (compareSequence(a, b) > 0 ? a : b));
    const written = await retryIgnoring([NoNodeError, BadVersionError], () => {
      const tx = zk.multi();
      for (const member of waiting) tx.check(this.#queue.pathOf(member));
      return tx.setData(path, last.name, { version }).commit(NO_TIMEOUT);
    });
    // The connected server may lag behind the one that rejected the transaction.
    if (written === null) await retryOnConnectionLoss(() => zk.sync(path, NO_TIMEOUT));
  }
}

/**
 * Membership in one round of a {@link DoubleBarrier}, as returned by `enter`.
 *
 * @example
 * const membership = await new DoubleBarrier(zk, "/jobs/import", { members: 3 }).enter();
 * await membership.leave({ timeoutMs: 60_000 });
 */
export class BarrierMembership implements AsyncDisposable {
  readonly #queue: WaitQueue;
  readonly #handle: LockHandle;
  readonly #last: Member;
  #leavePromise: Promise<void> | undefined;

  /** @internal */
  constructor(queue: WaitQueue, handle: LockHandle, last: Member) {
    this.#queue = queue;
    this.#handle = handle;
    this.#last = last;
  }

  /** The path of this member's node. */
  get path(): string {
    return this.#handle.path;
  }

  /** Aborted when the other members may consider this one gone: its session ended or its node was deleted. */
  get signal(): AbortSignal {
    return this.#handle.signal;
  }

  /**
   * Leaves the barrier and waits until all members have left. A caller that times out or aborts has still left.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError
   */
  leave(options: WaitOptions = {}): Promise<void> {
    this.#leavePromise ??= this.#leave(options);
    return this.#leavePromise;
  }

  /** Calls `leave`, for use with `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  /**
   * Deletes this member's node and waits for the others to leave. The member with the lowest sequence number leaves
   * last, and all others watch only its node, which avoids a herd effect.
   */
  async #leave(options: WaitOptions): Promise<void> {
    const { zk, path } = this.#queue;
    const leaving = withDeadline(zk, options, { op: "leave", path }, async (deadline) => {
      const isOwn = ({ name }: Member): boolean => this.#handle.path.endsWith(`/${name}`);
      const [first] = await deadline.wait(this.#remainingMembers());
      if (first === undefined || !isOwn(first)) await deadline.wait(this.#handle.release());
      await until(zk, deadline, async (reader) => {
        for (;;) {
          const remainingMembers = await this.#remainingMembers();
          const awaited =
            remainingMembers[0] !== undefined && isOwn(remainingMembers[0])
              ? remainingMembers.slice(1).at(-1)
              : remainingMembers[0];
          if (awaited === undefined) return true;
          if ((await reader.data(this.#queue.pathOf(awaited))) !== null) return undefined;
        }
      });
    });
    await leaving.finally(() => this.#handle.release());
  }

  /** Returns the members of this round that have not left yet, in order. */
  async #remainingMembers(): Promise<Member[]> {
    const members = await this.#queue.members();
    return members.filter((member) => compareSequence(member, this.#last) <= 0).sort(compareSequence);
  }
}
