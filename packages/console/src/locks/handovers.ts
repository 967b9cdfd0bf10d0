import type { Responses } from "@vivarium/gateway/responses";

type Lock = Responses["locks"]["locks"][number];
type Contender = Lock["holders"][number];

export interface TimedLock extends Lock {
  readonly holders: (Contender & { readonly acquiredMs?: number | undefined })[];
}

/** After a longer gap between two reports, as in a background tab, the time of a handover is unknown. */
const MAX_GAP_MS = 10_000;

/** A semaphore's waiter gets another node when it acquires, so the key is not the path of the node. */
const keyOf = (lock: Lock, { session, holder }: Contender): string => `${lock.path} ${session} ${holder}`;

/** Finds out when waiters became holders by comparing successive reports. ZooKeeper does not record that time. */
export class Handovers {
  #previousMs = Number.NEGATIVE_INFINITY;
  #waiters = new Set<string>();
  /** The time at which each holder's node acquired the lock, or undefined if that was not seen. */
  #holders = new Map<string, number | undefined>();

  observe(locks: readonly Lock[], nowMs: number): TimedLock[] {
    const [waiters, holders] = [this.#waiters, this.#holders];
    const isRecent = nowMs - this.#previousMs <= MAX_GAP_MS;
    this.#previousMs = nowMs;
    this.#waiters = new Set(locks.flatMap((lock) => lock.waiting.map((waiter) => keyOf(lock, waiter))));
    this.#holders = new Map();
    return locks.map((lock) => ({
      ...lock,
      holders: lock.holders.map((holder) => {
        const node = `${holder.path} ${holder.since}`;
        const hasJustAcquired = isRecent && !holders.has(node) && waiters.has(keyOf(lock, holder));
        const acquiredMs = hasJustAcquired ? nowMs : holders.get(node);
        this.#holders.set(node, acquiredMs);
        return { ...holder, acquiredMs };
      }),
    }));
  }
}
