/**
 * So many may hold a lease at a time.
 *
 *   /pool/locks/_c_…-lock-N      whose turn it is to wait for a lease
 *   /pool/leases/_c_…-lease-N    who has one: the first `limit` of them; the next one waits
 *
 * Only the one whose turn it is looks at the leases, so that a lease that is given back wakes one who waits.
 *
 * The limit is written into /pool/leases when that is made. Who comes with another one is refused: otherwise each would count
 * by its own. Excludes Curator's InterProcessSemaphoreV2.
 */
import type { WaitOptions, ZooKeeper } from "@vivarium/client";
import { FOREVER, persistIfThere } from "@vivarium/client/internal";
import { Contest, type ContestOptions } from "../core/contest.ts";
import { RecipeError } from "../core/errors.ts";
import type { Handle } from "../core/handle.ts";
import type { Contender } from "../core/holder.ts";
import { distance, type Member, type RecipeNames } from "../core/node-names.ts";
import { Lock } from "./lock.ts";
import { Mutex } from "./mutex.ts";

const NAMES: RecipeNames<"lease"> = { curator: { lease: "lease-" } };

export interface SemaphoreOptions extends ContestOptions {
  /** Leases that there are, from 1. */
  limit: number;
}

/** Somebody else counts the leases by another limit. */
export class LimitMismatchError extends RecipeError {}

export class Semaphore extends Lock {
  readonly limit: number;
  readonly #turns: Mutex;
  readonly #leases: Contest<"lease">;

  constructor(zk: ZooKeeper, path: string, { limit, ...options }: SemaphoreOptions) {
    super();
    if (!(Number.isSafeInteger(limit) && limit > 0)) throw new TypeError(`limit is ${limit}; it must be 1 or more`);
    this.limit = limit;
    this.#turns = new Mutex(zk, `${path}/locks`, options);
    this.#leases = new Contest(zk, `${path}/leases`, NAMES, { ...options, note: String(limit) });
  }

  /** `tryAcquire` also gives null while somebody else is just taking a lease. */
  protected async take(options: WaitOptions = {}, waits: boolean): Promise<Handle | null> {
    const { clock } = this.#leases.line.zk.ports;
    const endMs = clock.monotonicMs() + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
    const turn = await (waits ? this.#turns.acquire(options) : this.#turns.tryAcquire(options));
    if (turn === null) return null;
    try {
      await this.#checkLimit();
      const rule = (members: readonly Member<"lease">[], own: Member<"lease">) =>
        members.filter((member) => distance(member, own) < 0).length < this.limit ? null : "anybody";
      const left = { ...options, timeoutMs: endMs - clock.monotonicMs() };
      return await this.#leases.enter({ kind: "lease", rule }, left, waits);
    } finally {
      await turn.release();
    }
  }

  /** Curator leaves the node empty, which says nothing. */
  async #checkLimit(): Promise<void> {
    const { zk, path } = this.#leases.line;
    const data = (await persistIfThere(() => zk.getData(path, FOREVER)))?.data?.toString() ?? "";
    if (!/^\d+$/.test(data) || Number(data) === this.limit) return;
    const remedy = `use the same limit everywhere, or write "${this.limit}" into ${path} to change it for all who come`;
    throw new LimitMismatchError(
      path,
      `${path} has ${data} leases, and this semaphore was made for ${this.limit}: ${remedy}`,
    );
  }

  /** Who has a lease, longest first; whoever waits for one may stand at the end. */
  async holders(): Promise<Contender[]> {
    return (await this.#leases.contenders()).slice(0, this.limit);
  }
}
