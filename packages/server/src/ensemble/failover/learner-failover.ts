import { bool } from "@vivarium/core/jute";
import { type BorrowedPacket, type Notification, packetData, ServerState } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { PacketStream } from "../../quorum-transport/index.ts";
import type { Membership } from "../../zab/index.ts";
import type { ElectionDriver } from "../election/election-driver.ts";
import { SILENT_HEARTBEATS, Silence } from "./silence.ts";

/** The number of heartbeats for which a voter's report counts. */
const REPORT_HEARTBEATS = 4;
/**
 * For how many heartbeats a voter must have been reachable during the silence before its report counts. After a stall of
 * all links, the reports can arrive before any packet of the leader.
 */
const CONTACT_HEARTBEATS = 4;

export interface LearnerFailoverOptions {
  readonly clock: Clock;
  readonly heartbeatMs: number;
  readonly membership: Membership;
  readonly election: Pick<ElectionDriver, "poll" | "isPollable">;
  readonly leaderId: number;
  readonly epoch: number;
  /** The leader or observer master, and the connection to it. */
  readonly masterId: number;
  readonly stream: PacketStream;
  isExcused(serverId: number): boolean;
  /** Called at every heartbeat, so that a follower can send its own to the observers that it serves. */
  onHeartbeat(hasShortTimeouts: boolean): void;
  leave(reason: string): void;
}

/**
 * A learner's part of `fastFailover`. It leaves a silent leader once a quorum of voters agrees. A
 * silence that only this server sees is a fault of its own connection, and leaving would disconnect its clients for
 * nothing. See docs/internals/fast-failover.md.
 */
export class LearnerFailover {
  readonly #options: LearnerFailoverOptions;
  readonly #silence: Silence;
  /** The voters that have agreed during the current silence, each with the value of `#heartbeats` at that time. */
  readonly #reports = new Map<number, number>();
  /** The value of `#heartbeats` when each voter was first heard during the current silence. */
  readonly #contacts = new Map<number, number>();
  /** Whether the leader was unreachable on the election port too during the current silence, and has responded since. */
  #hasLeaderReturned = false;
  #heartbeats = 0;
  #hasShortTimeouts = false;
  #timer: Timer | null = null;

  constructor(options: LearnerFailoverOptions) {
    this.#options = options;
    this.#silence = new Silence(options.stream);
  }

  /** What the master's latest heartbeat has said. */
  get hasShortTimeouts(): boolean {
    return this.#hasShortTimeouts;
  }

  /** Whether the short timeout applies and has run out, and the silence is not merely TCP's backoff after a stall. */
  get isMasterSilent(): boolean {
    return this.#isSilentFor(SILENT_HEARTBEATS) && !this.#hasLeaderReturned;
  }

  /** Polls begin early, so that the wait for `CONTACT_HEARTBEATS` usually delays no failover. */
  get #isPolling(): boolean {
    return this.#isSilentFor(SILENT_HEARTBEATS - CONTACT_HEARTBEATS);
  }

  #isSilentFor(heartbeats: number): boolean {
    return this.#hasShortTimeouts && this.#silence.heartbeats >= heartbeats;
  }

  /** Checks the master's silence at the interval of its heartbeats, until `stop`. */
  start(): void {
    const { clock, heartbeatMs } = this.#options;
    this.#timer = clock.setTimer(heartbeatMs, () => this.#onHeartbeat(), { background: true });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Handles the master's HEARTBEAT. @throws ProtocolError if the packet is malformed */
  onPacket(packet: BorrowedPacket): void {
    this.#hasShortTimeouts = packetData(bool, packet);
  }

  onNotification(from: number, { state, leader, peerEpoch, extension }: Notification): void {
    if (!this.#isPolling) return;
    const isFirstContact = !this.#contacts.has(from);
    const contactSince = this.#contacts.get(from) ?? this.#heartbeats;
    this.#contacts.set(from, contactSince);
    if (!this.isMasterSilent) return;
    const { leaderId, epoch } = this.#options;
    const hasLeft = state === ServerState.LOOKING || leader !== leaderId || peerEpoch > epoch;
    if (from === leaderId && isFirstContact && !hasLeft) {
      this.#hasLeaderReturned = true;
      return;
    }
    const isSettled = this.#heartbeats - contactSince >= CONTACT_HEARTBEATS;
    if (hasLeft || (extension?.isLeaderSilent === true && isSettled)) this.#reports.set(from, this.#heartbeats);
    else this.#reports.delete(from);
    this.#leaveIfAgreed();
  }

  #onHeartbeat(): void {
    const { membership, election, masterId, isExcused, onHeartbeat } = this.#options;
    this.start();
    onHeartbeat(this.#hasShortTimeouts);
    this.#heartbeats++;
    this.#silence.onHeartbeat(isExcused(masterId));
    if (!this.#isPolling) {
      this.#hasLeaderReturned = false;
      this.#contacts.clear();
      return this.#reports.clear();
    }
    for (const id of membership.allKnownVoters) if (id !== membership.id && election.isPollable(id)) election.poll(id);
    if (this.isMasterSilent) this.#leaveIfAgreed();
  }

  #leaveIfAgreed(): void {
    const { membership, leave } = this.#options;
    const agrees = (id: number): boolean =>
      id === membership.id ||
      this.#heartbeats - (this.#reports.get(id) ?? Number.NEGATIVE_INFINITY) <= REPORT_HEARTBEATS;
    if (membership.hasQuorum(agrees)) leave("the leader is silent, and a quorum of voters agrees (fastFailover)");
  }
}
