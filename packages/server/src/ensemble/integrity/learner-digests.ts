import {
  type BorrowedPacket,
  DigestMessage,
  DigestMessageKind,
  digestPacket,
  packetData,
} from "@vivarium/core/protocol";
import { DigestParticipant, type DigestParticipantOptions } from "./digest-participant.ts";

export interface LearnerDigestsOptions extends DigestParticipantOptions {
  readonly epoch: number;
  /** Sends to the leader or observer master; null if that server does not support comparisons. */
  readonly send: ((packet: BorrowedPacket) => void) | null;
  /** Relays a packet to the observers that this follower serves. */
  relay(packet: BorrowedPacket): void;
}

/**
 * Translates between DIGEST packets and the {@link DigestParticipant} of a follower or observer, for one term. See
 * docs/operations/digests.md.
 */
export class LearnerDigests {
  readonly #options: LearnerDigestsOptions;
  readonly #participant: DigestParticipant;

  constructor(options: LearnerDigestsOptions) {
    this.#options = options;
    const { membership, epoch, send } = options;
    const serverId = membership.id;
    this.#participant = new DigestParticipant(
      options,
      epoch,
      send && {
        request: () => send(digestPacket(DigestMessageKind.request, -1)),
        report: (zxid, digest) =>
          send(digestPacket(DigestMessageKind.report, zxid, digest === null ? [] : [{ serverId, digest }])),
      },
    );
  }

  /** Handles a DIGEST packet from the leader or observer master. @throws ProtocolError */
  fromMaster(packet: BorrowedPacket): void {
    const { kind, reports } = packetData(DigestMessage, packet);
    this.#options.relay(packet);
    if (kind === DigestMessageKind.start) this.#participant.start(packet.zxid);
    if (kind === DigestMessageKind.results) this.#participant.onResults(packet.zxid, reports);
  }

  /**
   * Handles a DIGEST packet from an observer that this follower serves. Only requests are forwarded to the leader: an
   * observer is in no quorum, and needs only the results to reach its verdict.
   *
   * @throws ProtocolError
   */
  fromObserver(packet: BorrowedPacket): void {
    if (packetData(DigestMessage, packet).kind === DigestMessageKind.request) this.#options.send?.(packet);
  }

  end(): void {
    this.#participant.end();
  }
}
