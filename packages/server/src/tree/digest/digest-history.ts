import {
  DIGEST_VERSION,
  digestFromBigInt,
  digestToBigInt,
  type TxnDigest,
  type Zxid,
  type ZxidDigest,
  zxidCounter,
} from "@vivarium/core/protocol";
import type { NodeStore } from "../store/node-store.ts";
import type { MismatchRun } from "./judge-mismatches.ts";
import type { TreeDigest } from "./tree-digest.ts";

/** The history holds up to HISTORY_LIMIT digests, taken at zxids that are multiples of HISTORY_INTERVAL. */
const HISTORY_LIMIT = 1024;
const HISTORY_INTERVAL = 128;
/** The maximum number of recorded runs of mismatches. The last one then takes all further mismatches, and never ends. */
const MAX_MISMATCH_RUNS = 1 << 16;

export type DigestMismatch = (zxid: Zxid, expected: bigint, actual: bigint) => void;

/**
 * Compares the tree with the digests in transactions and snapshots, and records a sample of its digests for the
 * four-letter word `hash`. It reports a mismatch to the tree's owner, which decides how to react.
 *
 * A snapshot is fuzzy: until log replay reaches the zxid of the snapshot's digest, the tree matches no transaction's
 * digest, and nothing is compared. A snapshot from a leader has no digest. Comparison then resumes at the first
 * transaction whose digest matches, or when the caller calls {@link markConsistent}.
 *
 * @see Apache's DataTree.compareDigest
 */
export class DigestHistory {
  readonly #nodes: NodeStore;
  readonly #tree: TreeDigest;
  readonly #onMismatch: DigestMismatch | undefined;
  readonly #history: ZxidDigest[] = [];
  readonly #accepted: ZxidDigest | undefined;
  readonly #runs: MismatchRun[] = [];
  /** The run that no match has ended yet. */
  #openRun: MismatchRun | null = null;
  #snapshotDigest: ZxidDigest | undefined;
  /** The digest of the latest transaction that had one while the snapshot's digest was awaited. */
  #loggedDigest: TxnDigest | undefined;
  #hasMatchedOtherLocale = false;
  #mayBeInconsistent = false;
  #matchedZxid: Zxid = -1;

  constructor(nodes: NodeStore, onMismatch: DigestMismatch | undefined, accepted?: ZxidDigest) {
    this.#accepted = accepted;
    this.#nodes = nodes;
    this.#tree = nodes.treeDigest;
    this.#onMismatch = onMismatch;
  }

  /** Whether the tree has this digest, as Vivarium or an Apache server without a UTF-8 locale computes it. */
  matches(digest: TxnDigest): boolean {
    if (this.#tree.equals(digest)) return true;
    if (!this.#nodes.hasDigestInOtherLocale(digest)) return false;
    this.#hasMatchedOtherLocale = true;
    return true;
  }

  /** Whether a digest has shown that an Apache server without a UTF-8 locale computed it. */
  get hasMatchedOtherLocale(): boolean {
    return this.#hasMatchedOtherLocale;
  }

  /** The latest digests, oldest first. */
  get history(): readonly ZxidDigest[] {
    return this.#history;
  }

  /** True after loading a snapshot without a digest, until the tree is known to be consistent. */
  get mayBeInconsistent(): boolean {
    return this.#mayBeInconsistent;
  }

  /**
   * The digest of the loaded snapshot, until log replay reaches its zxid. Until then the tree may contain later changes, so
   * a new snapshot is fuzzy up to the same zxid.
   */
  get awaited(): ZxidDigest | undefined {
    return this.#snapshotDigest;
  }

  /** Whether the tree may contain effects of transactions after its last zxid, which makes its digest meaningless. */
  get isFuzzy(): boolean {
    return this.#mayBeInconsistent || this.#snapshotDigest !== undefined;
  }

  /** The last zxid at which the tree matched a logged or accepted digest; -1 if there was none. */
  get matchedZxid(): Zxid {
    return this.#matchedZxid;
  }

  /** The mismatches since the accepted digest, oldest first. `judgeMismatches` decides what they prove. */
  get mismatchRuns(): readonly MismatchRun[] {
    return this.#runs;
  }

  markInconsistent(): void {
    this.#mayBeInconsistent = true;
  }

  /** Call once every transaction that the snapshot may include has been applied. */
  markConsistent(): void {
    this.#mayBeInconsistent = false;
  }

  /** Call if the transactions up to the zxid of {@link awaited} are lost, so that the tree is used as it is. */
  abandonAwaited(): void {
    this.#snapshotDigest = undefined;
  }

  /**
   * Registers the digest of a newly loaded snapshot, to be compared when log replay reaches its zxid (possibly
   * immediately).
   */
  expect(snapshotDigest: ZxidDigest, lastProcessedZxid: Zxid): void {
    // Zxid 0 means that the writer had no digest. A zxid before the snapshot's zxid describes a different state.
    if (snapshotDigest.zxid <= 0 || snapshotDigest.zxid < lastProcessedZxid) return;
    this.#snapshotDigest = snapshotDigest;
    this.#compareSnapshot(lastProcessedZxid);
    if (this.#runs.length > 0) this.#compareAccepted(lastProcessedZxid);
  }

  /** Call after each transaction is applied. */
  applied(zxid: Zxid, digest: TxnDigest | null): void {
    this.#check(zxid, digest);
    if (this.#runs.length > 0) this.#compareAccepted(zxid);
  }

  #check(zxid: Zxid, digest: TxnDigest | null): void {
    const txnDigest = digest !== null && digest.version === DIGEST_VERSION ? digest : undefined;
    if (this.#snapshotDigest !== undefined) {
      // Copied, because the log replay reuses the object.
      if (txnDigest !== undefined) this.#loggedDigest = { ...txnDigest };
      this.#compareSnapshot(zxid);
      return;
    }
    if (this.#mayBeInconsistent) {
      if (txnDigest === undefined || !this.matches(txnDigest)) return;
      this.#mayBeInconsistent = false;
    }
    if (zxidCounter(zxid) % HISTORY_INTERVAL === 0) {
      this.#history.push({ zxid, treeDigest: this.#tree.toBigInt() });
      if (this.#history.length > HISTORY_LIMIT) this.#history.shift();
    }
    if (txnDigest !== undefined) this.#compare(zxid, txnDigest);
  }

  #compareSnapshot(zxid: Zxid): void {
    const expected = this.#snapshotDigest;
    if (expected === undefined || zxid < expected.zxid) return;
    this.#snapshotDigest = undefined;
    if (zxid !== expected.zxid) return;
    // A standalone server that starts from a fuzzy snapshot without its log uses the same zxids for other transactions.
    // The snapshot's digest then belongs to the lost history, and only the log describes this one.
    const logged = this.#loggedDigest;
    const isConfirmedByLog = logged !== undefined && this.matches(logged);
    this.#compare(zxid, isConfirmedByLog ? logged : digestFromBigInt(expected.treeDigest));
  }

  #compare(zxid: Zxid, expected: TxnDigest): void {
    if (!this.matches(expected)) return this.#mismatched(zxid, digestToBigInt(expected), this.#tree.toBigInt());
    this.#matchedZxid = zxid;
    if (this.#openRun === null || this.#runs.length === MAX_MISMATCH_RUNS) return;
    this.#openRun.matchedAfter = zxid;
    this.#openRun = null;
  }

  #mismatched(zxid: Zxid, expected: bigint, actual: bigint): void {
    if (this.#openRun === null) {
      const matchedBefore = this.#matchedZxid;
      this.#openRun = { first: { zxid, expected, actual }, count: 0, matchedBefore, matchedAfter: null };
      this.#runs.push(this.#openRun);
    }
    this.#openRun.count++;
    this.#onMismatch?.(zxid, expected, actual);
  }

  #compareAccepted(zxid: Zxid): void {
    const accepted = this.#accepted;
    if (accepted?.zxid !== zxid || !this.#tree.equals(digestFromBigInt(accepted.treeDigest))) return;
    this.#matchedZxid = zxid;
    this.#runs.length = 0;
    this.#openRun = null;
  }
}
