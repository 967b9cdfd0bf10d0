import { QuorumPacketType, quorumPacket } from "@vivarium/core/protocol";
import type { Timer } from "@vivarium/core/runtime";
import type { PacketStream } from "../quorum-transport/index.ts";
import type { Learner } from "../zab/index.ts";
import type { PeerContext } from "./peer-context.ts";

/**
 * The number of heartbeats per tick that a learner sends while it writes the data from its sync to disk. The leader
 * stops holding back commits for the learner after one tick without progress.
 */
const HEARTBEATS_PER_TICK = 4;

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
  #heartbeat: Timer | null = null;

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
    const isPaused = isStoringSync || (this.#machine.isServing && peer.unflushedBytes() > diskBacklogBytes);
    if (!isStoringSync) this.stop();
    else if (this.#heartbeat === null) this.#sendHeartbeats(peer.initLimit * HEARTBEATS_PER_TICK);
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) stream.pause();
    else stream.resume();
  }

  stop(): void {
    this.#heartbeat?.cancel();
    this.#heartbeat = null;
  }

  /**
   * Signals to the leader that the sync is still being written to disk, by sending an ACK for zxid 0. An Apache leader
   * would mistake any ACK for the ACK of NEWLEADER, so these go only to a leader that sent Vivarium's extension.
   */
  #sendHeartbeats(count: number): void {
    if (count === 0 || this.#machine.leaderExtension === null) return;
    const { environment, config } = this.#peer;
    this.#stream.send(quorumPacket(QuorumPacketType.ACK, 0));
    const intervalMs = config.tickTimeMs / HEARTBEATS_PER_TICK;
    this.#heartbeat = environment.clock.setTimer(intervalMs, () => this.#sendHeartbeats(count - 1));
  }
}
