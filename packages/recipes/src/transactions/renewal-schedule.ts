import type { Stat } from "@vivarium/client";

/**
 * The age of the last known heartbeat at which a waiter reads the queue again. It exceeds the interval between two
 * heartbeats, and leaves time to renew the ticket within the shortest lifetime.
 */
const READ_AFTER_MS = 375;

/**
 * Decides when a waiter far from the head of a writer queue must renew its ticket: only while it sees no new heartbeats.
 * See writer-queue.ts. The parameter `nowMs` is always the client's monotonic time.
 */
export class RenewalSchedule {
  /** The zxid of the last known heartbeat, or of the ticket's creation. */
  #heartbeatZxid: number;
  /** When the next read is due. It is undefined while there are no new heartbeats. */
  #readAtMs: number | undefined;
  /** The client's monotonic time minus the leader's time. */
  #offsetMs = 0;

  constructor(joinZxid: number) {
    this.#heartbeatZxid = joinZxid;
  }

  next(nowMs: number): "wait" | "read" | "renew" {
    if (this.#readAtMs === undefined) return "renew";
    return nowMs < this.#readAtMs ? "wait" : "read";
  }

  /** Records the Stat that a renewal has just returned. */
  noteRenewal({ mtime }: Stat, nowMs: number): void {
    this.#offsetMs = nowMs - mtime;
  }

  /** Records the Stat of the queue's node, or null if it is missing. */
  noteQueue(queue: Stat | null, nowMs: number): void {
    this.#readAtMs = undefined;
    if (queue === null || queue.mzxid <= this.#heartbeatZxid) return;
    this.#heartbeatZxid = queue.mzxid;
    // The leader's clock may have jumped ahead since the last renewal.
    this.#readAtMs = Math.min(nowMs, queue.mtime + this.#offsetMs) + READ_AFTER_MS;
  }
}
