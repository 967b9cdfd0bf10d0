import { encode } from "@vivarium/core/jute";
import {
  type BorrowedPacket,
  LeaseGrant,
  LeaseRequest,
  packetData,
  QuorumPacketType,
  quorumPacket,
} from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { Lease } from "../../connections/index.ts";
import type { PacketStream } from "../../quorum-transport/index.ts";
import { LeaseGrantor } from "./lease-grantor.ts";
import type { LeaseTiming } from "./lease-timing.ts";

export interface LearnerLeaseOptions {
  readonly clock: Clock;
  readonly timing: LeaseTiming;
  readonly lease: Lease;
  /** The leader or observer master, and the connection to it. */
  readonly masterId: number;
  readonly stream: PacketStream;
  /** The read timeout of that connection without short timeouts. */
  readonly initTimeoutMs: number;
  isExcused(serverId: number): boolean;
}

/**
 * Renews the lease of a follower or observer. It sends a request at every heartbeat. The requests also show that this
 * server is alive while it waits for its disk and reads no pings.
 */
export class LearnerLease {
  /** Grants leases to the observers that this follower serves. */
  readonly grantor: LeaseGrantor;
  readonly #options: LearnerLeaseOptions;
  #hasShortTimeouts = false;
  #timer: Timer | null = null;

  constructor(options: LearnerLeaseOptions) {
    this.#options = options;
    this.grantor = new LeaseGrantor({ ...options, hasShortTimeouts: () => this.#hasShortTimeouts });
  }

  /** What the latest grant has said. */
  get hasShortTimeouts(): boolean {
    return this.#hasShortTimeouts;
  }

  /** Requests a lease now, and at every heartbeat until `stop`. */
  start(): void {
    const { clock, timing, stream } = this.#options;
    const request = encode(LeaseRequest, { sentMs: Math.floor(clock.monotonicMs()) });
    stream.send(quorumPacket(QuorumPacketType.LEASE, -1, request));
    this.#timer = clock.setTimer(timing.heartbeatMs, () => this.start(), { background: true });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** @throws ProtocolError if the packet is malformed */
  onGrant(packet: BorrowedPacket): void {
    const { clock, timing, lease, masterId, stream, initTimeoutMs, isExcused } = this.#options;
    const { sentMs, durationMs, hasShortTimeouts } = packetData(LeaseGrant, packet);
    this.#hasShortTimeouts = hasShortTimeouts;
    stream.setReadTimeout(hasShortTimeouts ? timing.timeoutMs : initTimeoutMs, () => isExcused(masterId));
    lease.extend(sentMs + durationMs, clock.monotonicMs());
    this.grantor.grant();
  }
}
