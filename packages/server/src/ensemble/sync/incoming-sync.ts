import { makeZxid, QuorumPacketType, quorumPacket } from "@vivarium/core/protocol";
import type { Clock, LogThrottle, Timer } from "@vivarium/core/runtime";
import type { PacketStream } from "../../quorum-transport/index.ts";
import type { Database } from "../../service/index.ts";
import type { Learner, SyncStage } from "../../zab/index.ts";
import { SYNC_LOG_INTERVAL_MS } from "./outgoing-sync.ts";

/** The leader stops throttling commits for a learner after one tick without progress. */
const HEARTBEATS_PER_TICK = 4;

export interface IncomingSyncOptions {
  readonly clock: Clock;
  readonly log: LogThrottle;
  readonly tickTimeMs: number;
  /** initLimit in milliseconds. */
  readonly initTimeoutMs: number;
  readonly database: Database;
  readonly machine: Learner;
  readonly stream: PacketStream;
  /** The ID of the leader or observer master. */
  readonly masterId: number;
  /** Called periodically with the number of bytes received since the last call, which may be 0. */
  onReceived(bytes: number): void;
}

/**
 * Tracks a learner's sync until UPTODATE. It reports the received bytes to the state machine, logs the progress, and
 * sends heartbeats while the learner works on what it has received, which the leader cannot see.
 *
 * The heartbeats stop when that work has not advanced for initLimit, so that the leader gives up on a hung disk.
 */
export class IncomingSync {
  readonly #options: IncomingSyncOptions;
  readonly #startMs: number;
  #loggedMs: number;
  #heartbeatMs = Number.NEGATIVE_INFINITY;
  #timer: Timer;
  #receivedBytes = 0;
  /** The snapshot bytes that this server had written before the sync. */
  readonly #earlierSnapshotBytes: number;
  #txnSteps = 0;
  /** The last observed progress of the local work, and when it changed. */
  #work: { readonly stage: SyncStage | null; readonly steps: number; readonly atMs: number };

  constructor(options: IncomingSyncOptions) {
    const { clock, database } = options;
    this.#options = options;
    this.#startMs = clock.monotonicMs();
    this.#loggedMs = this.#startMs;
    this.#earlierSnapshotBytes = database.storage.snapshotBytesWritten;
    this.#work = { stage: null, steps: 0, atMs: this.#startMs };
    this.#timer = this.#schedule();
  }

  /** Describes the sync for operators. Undefined until it has lasted long enough to be logged, and after it has ended. */
  get description(): string | undefined {
    const stage = this.#options.machine.syncStage;
    if (stage === null || this.#loggedMs === this.#startMs) return undefined;
    const { from, receivedBytes, storedBytes } = this.#fields(this.#loggedMs);
    return `it is syncing with server ${from} (${stage}: ${receivedBytes} bytes received, ${storedBytes} bytes of a snapshot stored)`;
  }

  /**
   * Call this when a transaction has been logged or applied, and during a long one. The timer cannot fire
   * during that work.
   */
  onTxnStep(): void {
    this.#txnSteps++;
    this.#sendHeartbeatIfDue();
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** Call this at UPTODATE. @returns the duration of the sync in milliseconds */
  finish(): number {
    const { clock, log } = this.#options;
    const nowMs = clock.monotonicMs();
    this.stop();
    if (this.#loggedMs > this.#startMs) log.info("synced with the leader", this.#fields(nowMs));
    return nowMs - this.#startMs;
  }

  get #intervalMs(): number {
    return this.#options.tickTimeMs / HEARTBEATS_PER_TICK;
  }

  #schedule(): Timer {
    return this.#options.clock.setTimer(this.#intervalMs, () => this.#report(), { background: true });
  }

  #report(): void {
    const { clock, log, machine, stream, onReceived } = this.#options;
    this.#timer = this.#schedule();
    this.#sendHeartbeatIfDue();
    const nowMs = clock.monotonicMs();
    const stage = machine.syncStage;
    if (stage !== null && nowMs - this.#loggedMs >= SYNC_LOG_INTERVAL_MS) {
      this.#loggedMs = nowMs;
      log.info("syncing with the leader", { stage, ...this.#fields(nowMs) });
    }
    const newBytes = stream.totalReceivedBytes - this.#receivedBytes;
    this.#receivedBytes += newBytes;
    onReceived(newBytes);
  }

  #fields(nowMs: number) {
    const { database, stream, masterId } = this.#options;
    return {
      from: masterId,
      receivedBytes: stream.totalReceivedBytes,
      storedBytes: database.storage.snapshotBytesWritten - this.#earlierSnapshotBytes,
      elapsedMs: Math.round(nowMs - this.#startMs),
    };
  }

  /**
   * A heartbeat is an ACK of no proposal. Until NEWLEADER is acknowledged, its zxid is 0, and it goes only to a leader
   * that sent Vivarium's extension: an Apache leader would mistake any ACK for that of NEWLEADER.
   */
  #sendHeartbeatIfDue(): void {
    const { clock, machine, stream } = this.#options;
    const nowMs = clock.monotonicMs();
    // Half of the interval, so that a timer that fires slightly early does not skip its heartbeat.
    if (nowMs - this.#heartbeatMs < this.#intervalMs / 2 || !this.#isWorking(nowMs)) return;
    if (!machine.isSynced && machine.leaderExtension === null) return;
    this.#heartbeatMs = nowMs;
    stream.send(quorumPacket(QuorumPacketType.ACK, machine.isSynced ? makeZxid(machine.epoch, 0) : 0));
    stream.flush();
  }

  /** Whether the learner is storing or applying the sync, and has advanced within initLimit. */
  #isWorking(nowMs: number): boolean {
    const { database, machine, initTimeoutMs } = this.#options;
    const stage = machine.syncStage;
    // Only a change of this sum matters, so its terms need no common unit.
    const steps =
      this.#txnSteps + database.loadSteps + database.storage.snapshotBytesWritten + database.storage.lastFlushed;
    if (stage !== this.#work.stage || steps !== this.#work.steps) this.#work = { stage, steps, atMs: nowMs };
    return stage !== null && stage !== "receiving" && nowMs - this.#work.atMs < initTimeoutMs;
  }
}
