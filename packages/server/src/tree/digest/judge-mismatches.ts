import { type Zxid, type ZxidDigest, zxidEpoch } from "@vivarium/core/protocol";

/** One digest that did not match. */
export interface Mismatch {
  readonly zxid: Zxid;
  /** The digest in the transaction or snapshot. */
  readonly expected: bigint;
  /** The digest of the tree. */
  readonly actual: bigint;
}

/** Consecutive digests that did not match. */
export interface MismatchRun {
  readonly first: Mismatch;
  count: number;
  /** The last zxid before the run at which the tree matched a digest; -1 if there was none. */
  readonly matchedBefore: Zxid;
  /** The first zxid after the run at which the tree matched a digest; null if there was none. */
  matchedAfter: Zxid | null;
}

/** What is known about the digests of a log apart from its records. */
export interface DigestEvidence {
  /** The first zxid of each log file, as the server wrote them. */
  readonly logStarts: readonly Zxid[];
  /** The zxid at which the open digest alarm was opened, if there is one. */
  readonly alarmZxid?: Zxid | undefined;
  /** The tree with which the last digest alarm was closed. Pass it to the tree as `acceptedDigest`. */
  readonly accepted?: ZxidDigest | undefined;
  /** Whether other members can confirm the tree, so that a false suspicion of a gap ends without the operator. */
  readonly canBeConfirmed?: boolean;
}

/** What the mismatches of a log replay prove. */
export interface MismatchVerdict {
  /** The first mismatch for which the tree may be wrong; null if the tree is right. */
  readonly unresolved: Mismatch | null;
  /** The number of mismatches for which the tree may be wrong. */
  readonly unresolvedCount: number;
  /** The number of wrong digests that were logged for correct transactions. */
  readonly wrongDigestCount: number;
  /** The first zxid after a gap that the log replay may have crossed. */
  readonly gapBefore: Zxid | undefined;
}

/**
 * The one definition of what a digest mismatch proves, for recovery, backups and the tools. Apache ZooKeeper sometimes
 * logs a wrong digest for a correct transaction, so a mismatch alone does not show that the tree is wrong.
 *
 * 1. A later match proves the tree right if the same leader computed both digests. Logs do not record that, so the
 *    match must be in the same epoch and the same log file: a standalone server that restarts keeps its epoch, but
 *    starts a new file. It must also have been logged before the alarm opened, because a leader with a wrong tree logs
 *    digests that match that tree.
 * 2. The mismatches before a tree with which an alarm was closed are resolved, if the log replay rebuilds that very tree.
 *    `DigestHistory` drops them.
 * 3. Every other mismatch is unresolved. If the digests stop matching at the start of an epoch, the end of the previous
 *    epoch may be missing. That is not certain, because the new leader's tree may have been the wrong one. A single
 *    mismatch may be one wrong digest, so it suggests a gap only if other members can confirm the tree.
 *
 * @param runs the mismatches of the log replay: `tree.digests.mismatchRuns`
 * @param boundaries the first transactions of epochs for which nothing else shows that the previous epoch is complete
 */
export function judgeMismatches(
  runs: readonly MismatchRun[],
  { logStarts, alarmZxid = Number.POSITIVE_INFINITY, canBeConfirmed = false }: DigestEvidence,
  boundaries: readonly { readonly next: Zxid }[] = [],
): MismatchVerdict {
  const isWrongDigest = ({ first, matchedAfter }: MismatchRun): boolean =>
    matchedAfter !== null &&
    matchedAfter <= alarmZxid &&
    zxidEpoch(matchedAfter) === zxidEpoch(first.zxid) &&
    !logStarts.some((start) => first.zxid < start && start <= matchedAfter);
  const unresolved = runs.filter((run) => !isWrongDigest(run));
  const followsGap = (next: Zxid): boolean =>
    unresolved.some(
      ({ first, count, matchedBefore }) => (count > 1 || canBeConfirmed) && matchedBefore < next && next <= first.zxid,
    );
  return {
    unresolved: unresolved[0]?.first ?? null,
    unresolvedCount: countOf(unresolved),
    wrongDigestCount: countOf(runs) - countOf(unresolved),
    gapBefore: boundaries.findLast(({ next }) => followsGap(next))?.next,
  };
}

const countOf = (runs: readonly MismatchRun[]): number => runs.reduce((sum, { count }) => sum + count, 0);
