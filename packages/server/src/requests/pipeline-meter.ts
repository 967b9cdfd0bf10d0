import type { Clock } from "@vivarium/core/runtime";
import { SampledTimer, type ServerStats } from "../metrics/index.ts";
import { isWrite } from "./routes.ts";

/**
 * Measures the session queues and the batches of commits during one term. A session's queue holds its writes in flight
 * and the reads behind them.
 *
 * @see The metrics of Apache's CommitProcessor
 */
export class PipelineMeter {
  readonly #stats: ServerStats;
  readonly #batchTimer: SampledTimer;
  readonly #applyTimer: SampledTimer;
  /** The sessions whose queue is not empty, and the requests in all queues. */
  #sessions = 0;
  #writes = 0;
  #reads = 0;
  /** The requests that the current batch has completed. */
  #batchWrites = 0;
  #batchLocalWrites = 0;
  #batchReads = 0;

  constructor(stats: ServerStats, clock: Clock) {
    this.#stats = stats;
    this.#batchTimer = new SampledTimer(clock);
    this.#applyTimer = new SampledTimer(clock);
  }

  /** Records that a request has entered a session's queue, which now holds `length` requests. */
  enqueued(type: number, length: number): void {
    if (length === 1) this.#sessions++;
    if (isWrite(type)) this.#writes++;
    else this.#reads++;
    this.#stats.pipeline.sessionQueueLength.add(length);
  }

  /** Records that a request has left a session's queue, which now holds `length` requests. */
  dequeued(type: number, length: number): void {
    if (length === 0) this.#sessions--;
    if (isWrite(type)) this.#writes--;
    else this.#reads--;
  }

  /** Starts a batch. `commits` is the number of transactions that are committed but not applied. */
  beginBatch(commits: number): void {
    const { pipeline } = this.#stats;
    pipeline.commitsWaiting.add(commits);
    pipeline.sessionsWaiting.add(this.#sessions);
    pipeline.writesWaiting.add(this.#writes);
    pipeline.readsWaiting.add(this.#reads);
    this.#batchWrites = 0;
    this.#batchLocalWrites = 0;
    this.#batchReads = 0;
    this.#batchTimer.begin();
  }

  /** Starts applying a transaction. Returns the weight for `recordCommitWait`, or 0 if this one is not timed. */
  beginApply(): number {
    this.#batchWrites++;
    return this.#applyTimer.begin();
  }

  /** Records how long the transaction that is being applied has waited since its commit. */
  recordCommitWait(committedMs: number, isLocal: boolean, weight: number): void {
    const { localCommitWait, remoteCommitWait } = this.#stats.pipeline;
    (isLocal ? localCommitWait : remoteCommitWait).addRepeated(this.#applyTimer.startMs - committedMs, weight);
  }

  endApply(): void {
    this.#applyTimer.end(this.#stats.pipeline.applyTime);
  }

  /** Records the reply to a write, and the number of reads that waited for it. */
  writeAnswered(reads: number): void {
    this.#batchLocalWrites++;
    this.#batchReads += reads;
    this.#stats.pipeline.readsAfterWrite.add(reads);
  }

  endBatch(): void {
    const { pipeline } = this.#stats;
    this.#batchTimer.end(pipeline.batchTime);
    pipeline.batchWrites.add(this.#batchWrites);
    pipeline.batchLocalWrites.add(this.#batchLocalWrites);
    pipeline.batchReads.add(this.#batchReads);
  }
}
