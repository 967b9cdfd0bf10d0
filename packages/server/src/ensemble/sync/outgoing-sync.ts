import type { Clock, LogThrottle, Timer } from "@vivarium/core/runtime";
import type { PacketStream } from "../../quorum-transport/index.ts";

/** The interval between two log messages about a sync that is in progress, on either side. */
export const SYNC_LOG_INTERVAL_MS = 5000;
const REPORTS_PER_TICK = 2;

export interface OutgoingSyncOptions {
  readonly clock: Clock;
  readonly log: LogThrottle;
  readonly tickTimeMs: number;
  readonly stream: PacketStream;
  readonly serverId: number | undefined;
  /** DIFF, TRUNC or SNAP. */
  readonly mode: string;
  /** The approximate size of the snapshot, or 0 if the sync has none. */
  readonly snapshotBytes: number;
  /** Called periodically with the number of bytes of the sync that the learner has read since the last call, if any. */
  onProgress(bytes: number): void;
}

/**
 * Tracks how much of its sync a learner has read, on the leader or observer master. It reports the progress to the
 * state machine, which owns the timeouts, and logs it.
 *
 *   DIFF | TRUNC | SNAP … NEWLEADER │ transactions from the time of the sync … UPTODATE │ …
 *
 * Only the bytes up to NEWLEADER count until the learner has acknowledged that packet, and then those up to UPTODATE.
 * Otherwise a learner that only reads would make progress for as long as clients write.
 */
export class OutgoingSync {
  readonly #options: OutgoingSyncOptions;
  readonly #startMs: number;
  #loggedMs: number;
  #timer: Timer;
  /** The stream's `packetBytes` after the last packet that counts. */
  #packetBytes = 0;
  #sentBytes = 0;
  #isAcknowledged = false;

  constructor(options: OutgoingSyncOptions) {
    this.#options = options;
    this.#startMs = options.clock.monotonicMs();
    this.#loggedMs = this.#startMs;
    this.#timer = this.#schedule();
  }

  /** Call this after NEWLEADER is queued. */
  newLeaderQueued(): void {
    this.#packetBytes = this.#options.stream.packetBytes;
  }

  /** Call this after UPTODATE is queued. */
  upToDateQueued(): void {
    this.#packetBytes = this.#options.stream.packetBytes;
    this.#isAcknowledged = true;
  }

  stop(): void {
    this.#timer.cancel();
  }

  #schedule(): Timer {
    const { clock, tickTimeMs } = this.#options;
    return clock.setTimer(tickTimeMs / REPORTS_PER_TICK, () => this.#report(), { background: true });
  }

  #report(): void {
    const { clock, log, stream, serverId, mode, snapshotBytes, onProgress } = this.#options;
    const endBytes = this.#packetBytes + stream.snapshotBytes;
    const sentBytes = Math.min(endBytes, stream.packetBytes + stream.snapshotBytes - stream.queuedBytes);
    const nowMs = clock.monotonicMs();
    const fields = { learner: serverId, mode, sentBytes, elapsedMs: Math.round(nowMs - this.#startMs) };
    if (this.#isAcknowledged && sentBytes === endBytes) {
      if (this.#loggedMs > this.#startMs) log.info("synced a learner", fields);
      return;
    }
    this.#timer = this.#schedule();
    if (nowMs - this.#loggedMs >= SYNC_LOG_INTERVAL_MS) {
      this.#loggedMs = nowMs;
      const stage = this.#isAcknowledged ? "catching up" : sentBytes === endBytes ? "storing" : "receiving";
      const expectedBytes = stage === "receiving" ? Math.max(endBytes, snapshotBytes) : endBytes;
      log.info("syncing a learner", { ...fields, stage, expectedBytes, queuedBytes: stream.queuedBytes });
    }
    const newBytes = sentBytes - this.#sentBytes;
    if (newBytes <= 0) return;
    this.#sentBytes = sentBytes;
    onProgress(newBytes);
  }
}
