import type { PacketStream } from "../../quorum-transport/index.ts";
import type { Learner } from "../../zab/index.ts";
import type { TermOptions } from "../term/term.ts";

export interface LearnerFlowOptions extends Pick<TermOptions, "limits" | "buffers" | "memberLog"> {
  readonly machine: Learner;
  readonly stream: PacketStream;
}

/**
 * Applies backpressure to the leader: stops reading from it while this learner's disk is too far behind, so that the
 * leader's flow control slows down writes. Also charges the learner's buffers to the memory budget.
 */
export class LearnerFlow {
  readonly #options: LearnerFlowOptions;
  /** The size of the transactions that have been received but not committed. */
  #uncommittedBytes = 0;
  #isPaused = false;

  constructor(options: LearnerFlowOptions) {
    this.#options = options;
  }

  received(bytes: number): void {
    this.#uncommittedBytes += bytes;
  }

  committed(bytes: number): void {
    this.#uncommittedBytes = Math.max(0, this.#uncommittedBytes - bytes);
  }

  /** Stops reading from the leader until the next `check`, so that this server's clients are served in between. */
  pauseForTurn(): void {
    this.#isPaused = true;
    this.#options.stream.pause();
  }

  /**
   * Call this once per turn of the event loop in which the learner had input.
   *
   * @param otherBytes the bytes in the committer's queue and on the connections of the observers that this follower serves
   */
  check(otherBytes: number): void {
    const { limits, buffers, memberLog, machine, stream } = this.#options;
    const { diskBacklogBytes } = limits;
    buffers.set(
      this.#uncommittedBytes + stream.queuedBytes + stream.receivedBytes + otherBytes + memberLog.bufferedBytes,
    );
    const isStoringSync = machine.hasWaitingPackets && this.#uncommittedBytes > diskBacklogBytes / 2;
    const isPaused = isStoringSync || (machine.isSynced && memberLog.unflushedBytes > diskBacklogBytes);
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) stream.pause();
    else stream.unpause();
  }
}
