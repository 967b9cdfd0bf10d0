import { type DigestReport, type Zxid, zxidCounter, zxidEpoch, zxidHex } from "@vivarium/core/protocol";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { DigestScan, RecomputedDigest } from "../../tree/index.ts";
import { digestVerdict, quorumDigest } from "../../zab/index.ts";
import type { TermOptions } from "../term/term.ts";

export interface DigestParticipantOptions
  extends Pick<TermOptions, "config" | "stats" | "log" | "database" | "membership" | "endTerm"> {
  readonly clock: Clock;
}

/** Carries a member's requests and reports to the leader, which coordinates the comparison. */
export interface DigestChannel {
  request(): void;
  /** Reports the recomputed digest. `digest` is null if this member cannot compute a digest at that zxid. */
  report(zxid: Zxid, digest: bigint | null): void;
}

/** The comparison in progress. The local result and the leader's results can arrive in either order. */
interface Comparison {
  readonly zxid: Zxid;
  scan: DigestScan | null;
  localDigest: RecomputedDigest | null;
  reports: readonly DigestReport[] | null;
}

/** The number of tree bytes scanned per event-loop turn, which takes about a millisecond. */
const SLICE_BYTES = 512 << 10;

/**
 * Takes part in digest comparisons for one term, on leaders and learners alike. It requests a comparison while the
 * digest alarm is open, recomputes the digest when the leader starts a comparison, and acts on the verdict. See
 * docs/operations/digests.md.
 */
export class DigestParticipant {
  readonly #options: DigestParticipantOptions;
  readonly #epoch: number;
  readonly #channel: DigestChannel | null;
  #comparison: Comparison | null = null;
  #timer: Timer | null = null;

  /** @param channel null if the leader does not support comparisons */
  constructor(options: DigestParticipantOptions, epoch: number, channel: DigestChannel | null) {
    this.#options = options;
    this.#epoch = epoch;
    this.#channel = channel;
    const { digestAlarm } = options.database;
    digestAlarm.onOpened = () => this.#requestAfter(0);
    if (digestAlarm.state !== "closed") this.#requestAfter(0);
  }

  /** Recomputes the digest at `zxid`. The leader sends the start message before it commits any later transaction. */
  start(zxid: Zxid): void {
    this.#abandon();
    const { tree } = this.#options.database;
    const comparison: Comparison = { zxid, scan: null, localDigest: null, reports: null };
    this.#comparison = comparison;
    // A zxid with counter 0 marks the start of the epoch. It has no transaction, so every serving member has already
    // reached it.
    const isReached = tree.lastProcessedZxid >= zxid || zxidCounter(zxid) === 0;
    if (isReached || !tree.digestEnabled) this.#beginScan(comparison);
    else tree.digests.whenApplied(zxid, () => this.#beginScan(comparison));
  }

  /** Handles the reports that the leader has collected from all participants. */
  onResults(zxid: Zxid, reports: readonly DigestReport[]): void {
    const comparison = this.#comparison;
    if (comparison?.zxid !== zxid) return;
    comparison.reports = reports;
    this.#conclude(comparison);
  }

  end(): void {
    this.#options.database.digestAlarm.onOpened = () => {};
    this.#timer?.cancel();
    this.#abandon();
  }

  #abandon(): void {
    this.#options.database.tree.digests.cancelWhenApplied();
    this.#comparison?.scan?.close();
    this.#comparison = null;
  }

  #requestAfter(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(delayMs, () => this.#request());
  }

  #request(): void {
    const { database, config } = this.#options;
    const { digestAlarm, tree } = database;
    if (digestAlarm.state === "closed") return;
    this.#requestAfter(config.tickTimeMs);
    if (this.#channel !== null) {
      // Do not request a comparison while a scan is running, because the new comparison would cancel that scan.
      if ((this.#comparison?.scan ?? null) === null) this.#channel.request();
    } else if (zxidEpoch(tree.digests.matchedZxid) === this.#epoch) {
      digestAlarm.confirm(
        tree.digests.matchedZxid,
        "the digest of a later transaction from the leader matches this server's tree",
      );
      if (database.digestAlarm.state === "closed") this.#options.stats.digestComparisons++;
    }
  }

  /**
   * Opens a scan of the tree that recomputes its digest. This may be called while a transaction is being applied, so
   * the scanning itself is deferred.
   */
  #beginScan(comparison: Comparison): void {
    const { tree } = this.#options.database;
    const isAtZxid = tree.lastProcessedZxid <= comparison.zxid;
    const hasDigest = tree.digestEnabled && !tree.digests.isFuzzy && isAtZxid;
    if (hasDigest) comparison.scan = tree.scanDigest();
    this.#scanLater(comparison);
  }

  #scanLater(comparison: Comparison): void {
    this.#options.clock.defer(() => {
      if (this.#comparison === comparison) this.#scanSlice(comparison);
    });
  }

  #scanSlice(comparison: Comparison): void {
    const { scan, zxid } = comparison;
    if (scan === null) return this.#channel?.report(zxid, null);
    comparison.localDigest = scan.advance(SLICE_BYTES);
    if (comparison.localDigest === null) return this.#scanLater(comparison);
    scan.close();
    comparison.scan = null;
    this.#channel?.report(zxid, comparison.localDigest.digest);
    this.#conclude(comparison);
  }

  #conclude(comparison: Comparison): void {
    const { zxid, localDigest, reports } = comparison;
    if (localDigest === null || reports === null || this.#comparison !== comparison) return;
    this.#comparison = null;
    const { database, membership, stats, log } = this.#options;
    const { digestAlarm } = database;
    const verdict = digestVerdict(localDigest.digest, reports, membership);
    stats.digestComparisons++;
    const fields = {
      zxid: `0x${zxidHex(zxid)}`,
      digest: localDigest.digest.toString(16),
      reported: reports.map(({ serverId, digest }) => `${serverId}=${digest.toString(16)}`).join(","),
    };
    if (verdict === "outvoted") {
      log.error("a quorum agrees on a digest that differs from this server's; run vivarium repair on it", fields);
      // TermCycle checks for the quarantine after the term ends, and does not start another election.
      if (digestAlarm.quarantine(zxid)) this.#options.endTerm({ reason: "it is quarantined", reload: false });
    } else if (verdict === "disputed") {
      log.error("the members' digests differ and no quorum agrees on one; run vivarium doctor", fields);
      digestAlarm.open("disputed", zxid);
    } else if (localDigest.digest !== localDigest.runningDigest) {
      const running = localDigest.runningDigest.toString(16);
      log.error("this server's running digest does not match its own nodes; restart it", { ...fields, running });
      digestAlarm.open("mismatch", zxid);
    } else if (verdict === "confirmed") {
      // Members that crossed the same gap agree with each other, so a minority does not confirm such a tree.
      if (digestAlarm.state === "unconfirmed" && quorumDigest(reports, membership) !== localDigest.digest) return;
      digestAlarm.confirm(zxid, "other members recomputed the same digest");
    }
  }
}
