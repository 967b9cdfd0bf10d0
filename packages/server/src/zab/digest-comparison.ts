/**
 * Decides which member's tree is wrong after a digest mismatch.
 *
 *   request ─► leader ─ start(zxid) ─► members recompute ─ report ─► leader ─ results ─► each member: digestVerdict
 *
 * The digest in a transaction only triggers a comparison, and does not count as a report. Any two quorums intersect, so
 * at most one digest has a quorum. That quorum never needs the members that are quarantined as a result.
 */
import type { DigestReport, Zxid } from "@vivarium/core/protocol";
import type { Membership } from "./membership.ts";

type Quorums = Pick<Membership, "id" | "committed" | "proposed">;

/**
 * - `outvoted`: a quorum agreed on a different digest.
 * - `confirmed`: another member has the same digest, and either a quorum has it or no member has a different one.
 * - `disputed`: members have different digests, and none has a quorum.
 * - `unknown`: no other member reported a digest.
 */
export type DigestVerdict = "outvoted" | "confirmed" | "disputed" | "unknown";

/** Returns the verdict for this member, which recomputed `localDigest` at the same zxid as `reports`. */
export function digestVerdict(
  localDigest: bigint,
  reports: readonly DigestReport[],
  membership: Quorums,
): DigestVerdict {
  // The member trusts its own result over the copy that the leader reports.
  const table = reports.map((report) =>
    report.serverId === membership.id ? { ...report, digest: localDigest } : report,
  );
  const others = table.filter(({ serverId }) => serverId !== membership.id);
  const agreedDigest = quorumDigest(table, membership);
  if (agreedDigest !== undefined && agreedDigest !== localDigest) return "outvoted";
  if (agreedDigest === undefined && others.some(({ digest }) => digest !== localDigest)) return "disputed";
  return others.some(({ digest }) => digest === localDigest) ? "confirmed" : "unknown";
}

/** The digest that a quorum reported. The oracle is not consulted: it knows which member is up, not which is right. */
export function quorumDigest(reports: readonly DigestReport[], { committed, proposed }: Quorums): bigint | undefined {
  return reports.find(({ digest }) => {
    const agrees = (id: number) => reports.some((report) => report.serverId === id && report.digest === digest);
    return committed.hasQuorum(agrees) && (proposed?.hasQuorum(agrees) ?? true);
  })?.digest;
}

export interface DigestComparisonOptions {
  readonly membership: Quorums;
  /** The minimum pause between two comparisons. */
  readonly intervalMs: number;
  /** How long to wait for reports. */
  readonly timeoutMs: number;
}

export type DigestComparisonInput =
  /** A member requests a comparison. `witnesses` are the servers whose reports count, including the leader. */
  | { readonly type: "request"; readonly zxid: Zxid; readonly witnesses: readonly number[] }
  /** `digest` is null if the member has none at that zxid. */
  | { readonly type: "report"; readonly serverId: number; readonly zxid: Zxid; readonly digest: bigint | null }
  | { readonly type: "disconnected"; readonly serverId: number }
  | { readonly type: "tick" };

/** The leader broadcasts both outputs to all members. */
export type DigestComparisonOutput =
  | { readonly type: "start"; readonly zxid: Zxid }
  | { readonly type: "results"; readonly zxid: Zxid; readonly reports: readonly DigestReport[] };

interface Round {
  readonly zxid: Zxid;
  readonly startedMs: number;
  readonly pendingServers: Set<number>;
  readonly reports: DigestReport[];
  /** How long the leader took to recompute its own digest; 0 until it has. */
  ownScanMs: number;
}

/**
 * The pause between two comparisons is at least this multiple of the leader's scan time, so that a large tree is not
 * scanned continuously.
 */
const PAUSE_FACTOR = 10;

/**
 * The leader's side of a digest comparison. It runs one comparison at a time and pauses between them. Requests that
 * arrive meanwhile are dropped, because a member repeats its request while its alarm is open. A member that has not
 * been queried yet may complete a quorum, so it ends the pause early, but only once.
 */
export class DigestComparison {
  readonly #options: DigestComparisonOptions;
  #round: Round | null = null;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  /** The servers queried since the last full pause. */
  readonly #queriedServers = new Set<number>();

  constructor(options: DigestComparisonOptions) {
    this.#options = options;
  }

  /** When the next `tick` is due. */
  get deadlineMs(): number {
    return this.#round === null ? Number.POSITIVE_INFINITY : this.#round.startedMs + this.#options.timeoutMs;
  }

  step(input: DigestComparisonInput, nowMs: number): DigestComparisonOutput[] {
    const round = this.#round;
    if (round === null) {
      if (input.type !== "request") return [];
      const { zxid, witnesses } = input;
      if (nowMs >= this.#pausedUntilMs) this.#queriedServers.clear();
      if (witnesses.every((serverId) => this.#queriedServers.has(serverId))) return [];
      for (const serverId of witnesses) this.#queriedServers.add(serverId);
      this.#round = { zxid, startedMs: nowMs, pendingServers: new Set(witnesses), reports: [], ownScanMs: 0 };
      return [{ type: "start", zxid }];
    }
    if (input.type === "disconnected") round.pendingServers.delete(input.serverId);
    if (input.type === "report" && input.zxid === round.zxid && round.pendingServers.delete(input.serverId)) {
      const { serverId, digest } = input;
      if (digest !== null) round.reports.push({ serverId, digest });
      if (serverId === this.#options.membership.id) round.ownScanMs = nowMs - round.startedMs;
    }
    if (round.pendingServers.size > 0 && nowMs < this.deadlineMs && !this.#isDecided(round)) return [];
    this.#round = null;
    this.#pausedUntilMs = nowMs + Math.max(this.#options.intervalMs, PAUSE_FACTOR * round.ownScanMs);
    return [{ type: "results", zxid: round.zxid, reports: round.reports }];
  }

  /**
   * Whether further reports cannot change any verdict: a quorum agrees, and each of its members is confirmed by
   * another.
   */
  #isDecided({ reports, pendingServers }: Round): boolean {
    const { membership } = this.#options;
    const agreedDigest = quorumDigest(reports, membership);
    // Always wait for the leader's own report, because the length of the pause depends on it.
    return !pendingServers.has(membership.id) && reports.filter(({ digest }) => digest === agreedDigest).length > 1;
  }
}
