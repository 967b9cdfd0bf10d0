/**
 * Begins something together and ends it together: `enter` holds back until so many are there, `leave` until all have left.
 *
 *   /jobs/import   "_c_01f7c6de-…-member-0000000008"      the last one of those who have begun
 *     _c_6e3ac9b2-…-member-0000000007                     has entered
 *     _c_01f7c6de-…-member-0000000008
 *     _c_99ab0c1f-…-member-0000000009                     waits for the next ones
 *
 * What must hold: nobody passes before there were so many at one moment. So their beginning is written in a transaction that
 * checks each of them; and it counts only for those who were there, so that what one round leaves opens nothing in the next.
 *
 * The last to come sees all others, because it looks after it has joined. So joining wakes nobody.
 *
 * @see https://zookeeper.apache.org/doc/current/recipes.html#sc_doubleBarriers
 */
import { BadVersionError, NoNodeError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { FOREVER, type Patience, patiently, persist, persistUnless, untilConnected } from "@vivarium/client/internal";
import type { ContestOptions } from "../core/contest.ts";
import { EvictedError } from "../core/errors.ts";
import { Handle } from "../core/handle.ts";
import { DEFAULT_HOLDER } from "../core/holder.ts";
import { Line, type Place } from "../core/line.ts";
import { distance, type Member, NodeNames } from "../core/node-names.ts";
import { joinWith } from "../core/turn.ts";
import { until } from "../core/until.ts";

const NAMES = new NodeNames({ curator: { member: "member-" } });

export interface DoubleBarrierOptions extends Pick<ContestOptions, "holder" | "acl" | "stopAt"> {
  /** How many begin and end together, from 1; the same for all. */
  members: number;
}

export class DoubleBarrier {
  readonly #line: Line;
  readonly #options: DoubleBarrierOptions;

  constructor(zk: ZooKeeper, path: string, options: DoubleBarrierOptions) {
    const { members, acl } = options;
    if (!(Number.isSafeInteger(members) && members > 0))
      throw new TypeError(`members is ${members}; it must be 1 or more`);
    this.#line = new Line(zk, path, { names: NAMES, acl });
    this.#options = options;
  }

  /**
   * Resolves when all are there. Who gives up waiting is not counted any more.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError, EvictedError, ForeignNodeError, NoAuthError
   */
  enter(options: WaitOptions = {}): Promise<Inside> {
    const line = this.#line;
    const request = { kind: "member", data: this.#options.holder ?? DEFAULT_HOLDER };
    return patiently(line.zk, options, { op: "enter", path: line.path }, async (patience) => {
      for (;;) {
        const { place } = await joinWith(patience, line, request);
        const inside = await this.#pass(place, patience).catch((error) => {
          line.leave(place.path).catch(() => undefined);
          throw error;
        });
        if (inside !== null) return inside;
        line.leave(place.path).catch(() => undefined);
      }
    });
  }

  /** Runs `work` between `enter` and `leave`, and gives what it gives. */
  async run<T>(work: (inside: Inside) => T | Promise<T>, options?: WaitOptions): Promise<T> {
    const inside = await this.enter(options);
    try {
      return await work(inside);
    } finally {
      await inside.leave();
    }
  }

  /** Null when the node is of a session that was replaced. */
  async #pass(place: Place, patience: Patience): Promise<Inside | null> {
    const line = this.#line;
    for (;;) {
      const last = await until(line.zk, patience, async (now) => {
        if (place.sessionId !== line.zk.session.id) return null;
        for (;;) {
          const [begun, own] = await Promise.all([now.data(line.path), now.data(place.path)]);
          if (begun === null || own === null) throw new EvictedError(place.path);
          const last = NAMES.parse(begun.data?.toString() ?? "");
          if (last !== undefined && distance(place, last) <= 0) return last;
          const waiting = (await line.members()).filter((member) => last === undefined || distance(member, last) > 0);
          if (waiting.length < this.#options.members) return undefined;
          await this.#begin(waiting, begun.stat.version);
        }
      });
      if (last === null) return null;
      const handle = Handle.take(line, place, this.#options);
      if (handle !== null) return new Inside(line, handle, last);
      await patience.wait(untilConnected(line.zk));
    }
  }

  /** Whether it was written, or somebody has gone or begun it meanwhile, shows at the next look. */
  async #begin(waiting: readonly Member[], version: number): Promise<void> {
    const { zk, path } = this.#line;
    const last = waiting.reduce((a, b) => (distance(a, b) > 0 ? a : b));
    const written = await persistUnless([NoNodeError, BadVersionError], () => {
      const tx = zk.multi();
      for (const member of waiting) tx.check(this.#line.pathOf(member));
      return tx.setData(path, last.name, { version }).commit(FOREVER);
    });
    // The server in use may be behind the one that refused.
    if (written === null) await persist(() => zk.sync(path, FOREVER));
  }
}

/** One who has begun with the others, and ends with them. */
export class Inside implements AsyncDisposable {
  readonly #line: Line;
  readonly #handle: Handle;
  readonly #last: Member;
  #left: Promise<void> | undefined;

  /** @internal */
  constructor(line: Line, handle: Handle, last: Member) {
    this.#line = line;
    this.#handle = handle;
    this.#last = last;
  }

  /** The node that stands for it. */
  get path(): string {
    return this.#handle.path;
  }

  /** Fires when the others may think that this one has left: its session is over, or somebody deleted its node. */
  get signal(): AbortSignal {
    return this.#handle.signal;
  }

  /**
   * Resolves when all have left. Who gives up waiting has left all the same.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError
   */
  leave(options: WaitOptions = {}): Promise<void> {
    this.#left ??= this.#leave(options);
    return this.#left;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave();
  }

  /** The first one stays until the others have left, and they wait for it alone: so leaving wakes only one. */
  async #leave(options: WaitOptions): Promise<void> {
    const { zk, path } = this.#line;
    const leaving = patiently(zk, options, { op: "leave", path }, async (patience) => {
      const isOwn = ({ name }: Member): boolean => this.#handle.path.endsWith(`/${name}`);
      const [first] = await patience.wait(this.#begun());
      if (first === undefined || !isOwn(first)) await patience.wait(this.#handle.release());
      await until(zk, patience, async (now) => {
        for (;;) {
          const begun = await this.#begun();
          const awaited = begun[0] !== undefined && isOwn(begun[0]) ? begun.slice(1).at(-1) : begun[0];
          if (awaited === undefined) return true;
          if ((await now.data(this.#line.pathOf(awaited))) !== null) return undefined;
        }
      });
    });
    await leaving.finally(() => this.#handle.release());
  }

  /** Those who have begun together and have not left, in order. */
  async #begun(): Promise<Member[]> {
    const members = await this.#line.members();
    return members.filter((member) => distance(member, this.#last) <= 0).sort(distance);
  }
}
