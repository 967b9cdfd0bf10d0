import { encode } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  LeaseGrant,
  LeaseRequest,
  packetData,
  QuorumPacketType,
  quorumPacket,
} from "@vivarium/core/protocol";
import type { Clock } from "@vivarium/core/runtime";
import type { Lease } from "../../connections/index.ts";
import type { PacketStream } from "../../quorum-transport/index.ts";
import type { LeaseTiming } from "./lease-timing.ts";

export interface LeaseGrantorOptions {
  readonly clock: Clock;
  readonly timing: LeaseTiming;
  /** This server's own lease. */
  readonly lease: Lease;
  hasShortTimeouts(): boolean;
  isExcused(serverId: number): boolean;
}

/**
 * Grants leases to the learners of a leader or an observer master. A learner gets what remains of this server's lease,
 * and counts it from the time of its request. Its lease therefore ends first, however long the packets take.
 */
export class LeaseGrantor {
  readonly #options: LeaseGrantorOptions;
  /** The latest unanswered request of each learner. */
  readonly #requests = new Map<PacketStream, { readonly serverId: number; readonly sentMs: number }>();

  constructor(options: LeaseGrantorOptions) {
    this.#options = options;
  }

  /** @throws ProtocolError if the packet is malformed */
  onRequest(stream: PacketStream, serverId: number, packet: BorrowedPacket): void {
    this.#requests.set(stream, { serverId, sentMs: packetData(LeaseRequest, packet).sentMs });
    this.grant();
  }

  /** Answers the waiting requests, unless too little of this server's lease remains. Call it after each renewal. */
  grant(): void {
    if (this.#requests.size === 0) return;
    const { clock, timing, lease, isExcused } = this.#options;
    const durationMs = Math.floor(Math.min(lease.untilMs - clock.monotonicMs(), timing.leaseMs));
    if (durationMs <= timing.heartbeatMs) return;
    const hasShortTimeouts = this.#options.hasShortTimeouts();
    for (const [stream, { serverId, sentMs }] of this.#requests) {
      const grant = encode(LeaseGrant, { sentMs, durationMs, hasShortTimeouts });
      stream.send(quorumPacket(QuorumPacketType.LEASE, -1, grant));
      stream.setReadTimeout(hasShortTimeouts ? timing.timeoutMs : 0, () => isExcused(serverId));
    }
    this.#requests.clear();
  }

  /** Drops the request of a closed connection. */
  forget(stream: PacketStream): void {
    this.#requests.delete(stream);
  }
}
