import type { PacketStream } from "../../quorum-transport/index.ts";
import type { Learner } from "../../zab/index.ts";
import type { PeerContext } from "../term/term.ts";

/**
 * Applies backpressure to the leader: stops reading from it while this learner's disk is too far behind, so that the
 * leader's flow control slows down writes. Also charges the learner's buffers to the memory budget.
 */
export class LearnerFlow {
  readonly #peer: PeerContext;
  readonly #machine: Learner;
  readonly #stream: PacketStream;
  /** The size of the transactions that have been received but not applied. */
  #unappliedBytes = 0;
  #isPaused = false;

  constructor(peer: PeerContext, machine: Learner, stream: PacketStream) {
    this.#peer = peer;
    this.#machine = machine;
    this.#stream = stream;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  received(bytes: number): void {
    this.#unappliedBytes += bytes;
  }

  applied(bytes: number): void {
    this.#unappliedBytes = Math.max(0, this.#unappliedBytes - bytes);
  }

  /**
   * Call this once per turn of the event loop in which the learner had input.
   *
   * @param observerBytes the bytes buffered on the connections of the observers that this follower serves
   */
  check(observerBytes: number): void {
    const peer = this.#peer;
    const stream = this.#stream;
    const { diskBacklogBytes } = peer.limits;
    peer.chargeBuffers(this.#unappliedBytes + stream.queuedBytes + stream.receivedBytes + observerBytes);
    const isStoringSync = this.#machine.hasWaitingPackets && this.#unappliedBytes > diskBacklogBytes / 2;
    const isPaused = isStoringSync || (this.#machine.isSynced && peer.unflushedBytes() > diskBacklogBytes);
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) stream.pause();
    else stream.resume();
  }
}
