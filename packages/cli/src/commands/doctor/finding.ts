import { escapeControls } from "@vivarium/core/base";

/** A problem found by `vivarium doctor`, with its cause, evidence and suggested fix. */
export interface Finding {
  /** A stable identifier for scripts, such as "slow-fsync". */
  readonly kind: string;
  /** "error": something is broken or data is at risk. "warning": a future failure or poor performance is likely. */
  readonly severity: "error" | "warning";
  /** The affected server, file or node. */
  readonly where: string;
  /** A complete sentence. */
  readonly cause: string;
  /** The observations and measurements that support the finding. */
  readonly evidence: readonly string[];
  /** The suggested fix, in complete sentences. */
  readonly remedy: string;
}

export interface Diagnosis {
  /** Errors first. */
  readonly findings: readonly Finding[];
  /** Optional checks that were skipped, and how to enable them, as sentences. They do not affect the outcome. */
  readonly notes: readonly string[];
  /**
   * Why the data could not be checked, as sentences. Absent if all checks ran. If present, the outcome is never
   * "healthy".
   */
  readonly unchecked?: readonly string[];
  /**
   * Weaknesses that are kept for compatibility; absent if there are none. They are shown as warnings, and do not
   * affect the outcome, because an ensemble with Apache members cannot remove them.
   */
  readonly advisories?: readonly Finding[];
}

/** Merges diagnoses. Errors come first; otherwise the order is preserved. */
export function diagnosisOf(parts: readonly Diagnosis[]): Diagnosis {
  // Several configuration files can lead to the same ensemble, whose findings should appear only once.
  const findings = distinct(parts.flatMap((part) => part.findings));
  const advisories = distinct(parts.flatMap((part) => part.advisories ?? []));
  const ranks = { error: 0, warning: 1 } as const;
  const unchecked = [...new Set(parts.flatMap((part) => part.unchecked ?? []))];
  return {
    findings: findings.sort((a, b) => ranks[a.severity] - ranks[b.severity]),
    notes: [...new Set(parts.flatMap((part) => part.notes))],
    ...(unchecked.length === 0 ? {} : { unchecked }),
    ...(advisories.length === 0 ? {} : { advisories }),
  };
}

function distinct(findings: readonly Finding[]): Finding[] {
  return [
    ...new Map(findings.map((finding) => [`${finding.kind} ${finding.where} ${finding.cause}`, finding])).values(),
  ];
}

/** Returns a diagnosis that contains only the reasons why checks could not run. */
export const couldNotCheck = (...unchecked: string[]): Diagnosis => ({ findings: [], notes: [], unchecked });

/** The advice for a member whose data is wrong. It deletes nothing. */
export const REPAIR_ADVICE =
  "Do not delete any files: they may hold the only copy of some writes. If a quorum of healthy members is serving, run vivarium repair on the affected member, which moves its files aside and copies from the leader (on an Apache member: stop it and move its version-2 directories aside). Otherwise restore a backup into a new directory.";

export const plural = (count: number, singular: string, pluralForm = `${singular}s`): string =>
  `${count.toLocaleString("en-US")} ${count === 1 ? singular : pluralForm}`;

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"] as const;

export function bytesText(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.max(0, Math.floor(Math.log2(Math.max(1, bytes)) / 10)));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(value < 10 && power > 0 ? 1 : 0)} ${UNITS[power]}`;
}

/** Formats a finding for the terminal. Its texts may contain client data, so control characters are escaped. */
export function findingText({ kind, severity, where, cause, evidence, remedy }: Finding): string {
  const evidenceText = evidence.map((line) => `    ${escapeControls(line)}\n`).join("");
  return `${severity === "error" ? "ERROR  " : "WARNING"} ${kind}: ${escapeControls(where)}\n  ${escapeControls(cause)}\n${evidenceText}  → ${escapeControls(remedy)}\n`;
}

/** The advice for a member that is being repaired, is joining, or was refused. */
export const OUT_OF_SERVICE_ADVICE =
  "Keep its files, and check that its data volumes are mounted. A member that is joining or under repair finishes by itself once it runs and a quorum of the others serves; otherwise its log says what to do. See docs/operations/repair.md.";

/** How the operator closes a digest alarm, as the end of a sentence. */
export const ACCEPT_DATA = "accept the data by starting the server once with digest.onMismatch=log";

/** The remedy for a digest mismatch before the members have been compared. It must not advise a repair. */
export const DIGEST_ADVICE = `Do not delete any files: this server's tree may be the right one. Start all members, and compare them by running vivarium doctor with their addresses. If there is no other member, restore a backup into a new directory, or ${ACCEPT_DATA}. See docs/operations/repair.md#digest-mismatches.`;
