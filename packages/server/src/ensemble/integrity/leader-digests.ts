import {
  type BorrowedPacket,
  Capability,
  DigestMessage,
  DigestMessageKind,
  type DigestReport,
  digestPacket,
  packetData,
  type QuorumPacket,
  type Zxid,
} from "@vivarium/core/protocol";
import type { LogThrottle } from "@vivarium/core/runtime";
import type { ServerEnvironment } from "../../service/index.ts";
import {
  aliasOf,
  type ConnectedLearners,
  DigestComparison,
  type DigestComparisonInput,
  type DigestComparisonOutput,
  type Link,
} from "../../zab/index.ts";
import { MachineDriver } from "../machine-driver.ts";
import { DigestParticipant, type DigestParticipantOptions } from "./digest-participant.ts";

export interface LeaderDigestsOptions extends DigestParticipantOptions {
  readonly environment: ServerEnvironment;
  readonly alarms: LogThrottle;
  /** The last zxid assigned to a transaction. The leader has sent no COMMIT for a later zxid. */
  lastZxid(): Zxid;
  readonly learners: ConnectedLearners;
  /** Sends a packet to the serving learners that support comparisons. */
  broadcast(packet: QuorumPacket): void;
  /** Called at most once, when the leader's tree is not confirmed in time. Must end the term. */
  resign(): void;
}

/**
 * Runs the {@link DigestComparison} state machine for one term as leader, connects it to the learners' links, and takes
 * part in each comparison. See docs/operations/digests.md.
 */
export class LeaderDigests {
  readonly #options: LeaderDigestsOptions;
  readonly #driver: MachineDriver<DigestComparisonInput, DigestComparisonOutput>;
  /**
   * Learners that copied this leader's tree after it had a digest mismatch. Their digests are not independent evidence.
   */
  readonly #serversWithCopiedTree = new Set<number>();
  /** The server IDs of the learners that were included in the latest comparison. */
  #includedLearners = new Map<Link, number>();
  /** Null until the leader serves. */
  #participant: DigestParticipant | null = null;
  /** From this time on, the leader resigns if a comparison leaves its tree unconfirmed, or none is possible. */
  #confirmationDueMs = Number.POSITIVE_INFINITY;

  constructor(options: LeaderDigestsOptions) {
    this.#options = options;
    const { membership, config, clock } = options;
    this.#driver = new MachineDriver<DigestComparisonInput, DigestComparisonOutput>({
      machine: new DigestComparison({
        membership,
        intervalMs: config.digestCompareIntervalMs,
        timeoutMs: config.digestCompareTimeoutMs,
      }),
      clock,
      tick: { type: "tick" },
      perform: (output) => this.#perform(output),
    });
  }

  /**
   * Whether the leader's tree may lack transactions, and no quorum has confirmed it yet. The leader then neither copies
   * the tree to a learner nor checks writes against it.
   */
  get isUnconfirmed(): boolean {
    return this.#options.database.digestAlarm.state === "unconfirmed";
  }

  /** Called when the leader starts serving. */
  activate(epoch: number): void {
    const { database, clock, config, membership } = this.#options;
    database.computesDigests = true;
    this.#confirmationDueMs = clock.monotonicMs() + config.digestCompareIntervalMs;
    this.#participant = new DigestParticipant(this.#options, epoch, {
      request: () => this.#request(),
      report: (zxid, digest) => this.#driver.input({ type: "report", serverId: membership.id, zxid, digest }),
    });
  }

  /** Handles a DIGEST packet from a learner. @throws ProtocolError */
  onPacket(link: Link, packet: BorrowedPacket): void {
    const { kind, reports } = packetData(DigestMessage, packet);
    const serverId = this.#includedLearners.get(link);
    if (kind === DigestMessageKind.request) this.#request();
    if (kind === DigestMessageKind.report && serverId !== undefined) {
      this.#driver.input({ type: "report", serverId, zxid: packet.zxid, digest: reports[0]?.digest ?? null });
    }
  }

  /** Called when the leader sends a snapshot of its tree over this link. */
  onSnapshotSend(link: Link): void {
    const serverId = this.#options.learners.serverOf(link);
    if (this.#isSuspect && serverId !== undefined) this.#serversWithCopiedTree.add(serverId);
  }

  disconnected(link: Link): void {
    const serverId = this.#includedLearners.get(link);
    if (serverId !== undefined) this.#driver.input({ type: "disconnected", serverId });
  }

  end(): void {
    this.#options.database.computesDigests = false;
    this.#confirmationDueMs = Number.POSITIVE_INFINITY;
    this.#driver.stop();
    this.#participant?.end();
  }

  get #isSuspect(): boolean {
    return this.#options.database.digestAlarm.state === "mismatch";
  }

  #request(): void {
    const { membership, lastZxid } = this.#options;
    if (!this.#isSuspect) this.#serversWithCopiedTree.clear();
    const others = [...this.#eligibleLearners().values()];
    if (others.length === 0) this.#reportIfOnlyCopies();
    if (this.#participant === null || others.length === 0) return this.#resignIfDue();
    this.#driver.input({ type: "request", zxid: lastZxid(), witnesses: [membership.id, ...others] });
  }

  #reportIfOnlyCopies(): void {
    const { membership, alarms } = this.#options;
    const others = membership.voters.filter((id) => id !== membership.id);
    if (others.length === 0 || !others.every((id) => this.#hasCopiedTree(id))) return;
    this.#options.environment.onEvent?.({ type: "digestAlarmStuck" });
    alarms.error(
      "the digest alarm stays open, because every other voter has copied this leader's tree since the mismatch. Restore a backup, or accept the data. See docs/operations/digests.md",
      {},
    );
  }

  /** A member that is being repaired or is joining copies the tree under its alias ID. */
  #hasCopiedTree(serverId: number): boolean {
    return this.#serversWithCopiedTree.has(serverId) || this.#serversWithCopiedTree.has(aliasOf(serverId));
  }

  /** The learners whose reports count, with their server IDs. */
  #eligibleLearners(): Map<Link, number> {
    const witnesses = new Map<Link, number>();
    for (const link of this.#options.learners.activeWith(Capability.digestComparison)) {
      const serverId = this.#options.learners.serverOf(link);
      if (serverId !== undefined && !this.#hasCopiedTree(serverId)) witnesses.set(link, serverId);
    }
    return witnesses;
  }

  #perform(output: DigestComparisonOutput): void {
    const { broadcast } = this.#options;
    if (output.type === "start") {
      this.#includedLearners = this.#eligibleLearners();
      broadcast(digestPacket(DigestMessageKind.start, output.zxid));
      return this.#participant?.start(output.zxid);
    }
    broadcast(digestPacket(DigestMessageKind.results, output.zxid, output.reports));
    // The verdict may end the term, which must not happen in the middle of a step of the Leader machine.
    this.#options.clock.defer(() => this.#onResults(output.zxid, output.reports));
  }

  #onResults(zxid: Zxid, reports: readonly DigestReport[]): void {
    this.#participant?.onResults(zxid, reports);
    this.#resignIfDue();
  }

  /** An unconfirmed leader blocks writes and SNAP syncs, so it lets another voter lead if no quorum confirms its tree. */
  #resignIfDue(): void {
    const { clock, membership } = this.#options;
    const isDue = this.isUnconfirmed && clock.monotonicMs() >= this.#confirmationDueMs;
    if (!isDue || membership.voters.length === 1) return;
    this.#confirmationDueMs = Number.POSITIVE_INFINITY;
    this.#options.resign();
  }
}
