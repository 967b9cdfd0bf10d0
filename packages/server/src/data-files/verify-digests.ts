/** Compares the digests stored in snapshots and transactions with the tree that the files rebuild. */
import { basename } from "node:path";
import { ProtocolError } from "@vivarium/core/jute";
import { digestFromBigInt, OpCode, readTxn, type Txn, type Zxid } from "@vivarium/core/protocol";
import {
  Damage,
  DamagedDataError,
  isBadContent,
  LogContinuity,
  LogGapError,
  listSnapshots,
  readDigestEvidence,
  readSnapshot,
  readTxnLog,
  type SnapshotFile,
  type StateBuilder,
  StorageError,
} from "../storage/index.ts";
import {
  DataTree,
  type DataTreeOptions,
  type DigestEvidence,
  judgeMismatches,
  type MismatchVerdict,
  SnapshotLoader,
} from "../tree/index.ts";
import { zxidText } from "./format.ts";
import type { DataFiles } from "./tree-at.ts";

/** The result of a check. `detail` is a sentence without its full stop. */
export interface Verification {
  readonly outcome: "healthy" | "damaged" | "could not check";
  readonly detail: string;
}

/** Builds a tree from files and records how their digests compare with it. Use one instance for one log replay. */
export class VerifyingLogReplay implements StateBuilder<DataTree> {
  readonly #evidence: DigestEvidence;
  /** The digest in the snapshot. It is accepted even if it is stored with an earlier zxid, as Apache's leaders do. */
  #snapshotDigest: bigint | undefined;
  #isSnapshotConfirmed = false;
  /** The last transaction that lacked an expected digest. A later matching digest confirms it. */
  #undigestedZxid: Zxid = -1;

  /** Creates a log replay for these files. @throws StorageError */
  static async of(files: DataFiles): Promise<VerifyingLogReplay> {
    return new VerifyingLogReplay(await readDigestEvidence(files.disk, files));
  }

  private constructor(evidence: DigestEvidence) {
    this.#evidence = evidence;
  }

  get #treeOptions(): DataTreeOptions {
    return { extendedTypes: true, emulate353Ttl: false, digest: true, acceptedDigest: this.#evidence.accepted };
  }

  createEmpty(): DataTree {
    return new DataTree(this.#treeOptions);
  }

  createSink(zxid: Zxid): ReturnType<StateBuilder<DataTree>["createSink"]> {
    // Reset the state, because the previous snapshot may have turned out to be unreadable.
    this.#snapshotDigest = zxid === 0 ? this.createEmpty().digest() : undefined;
    const loader = new SnapshotLoader(this.#treeOptions, zxid);
    return {
      expect: (count) => loader.expect(count),
      session: (id, timeoutMs) => loader.session(id, timeoutMs),
      acl: (id, acl) => loader.acl(id, acl),
      node: (node) => loader.node(node),
      digest: (digest) => {
        this.#snapshotDigest = BigInt.asIntN(64, digest.treeDigest);
        loader.digest(digest);
      },
      finish: () => {
        const tree = loader.finish();
        this.#isSnapshotConfirmed =
          this.#snapshotDigest !== undefined && tree.digests.matches(digestFromBigInt(this.#snapshotDigest));
        // The tree matches the snapshot's digest, so a mismatch in any later transaction is a real error.
        if (this.#isSnapshotConfirmed) tree.digests.markConsistent();
        return tree;
      },
    };
  }

  apply(tree: DataTree, txn: Txn): void {
    if (txn.digest === null && txn.body.type !== OpCode.error) this.#undigestedZxid = txn.header.zxid;
    tree.apply(txn);
  }

  /** What the mismatches that have been replayed into `tree` so far prove. See {@link judgeMismatches}. */
  verdict(tree: DataTree, boundaries: readonly { readonly next: Zxid }[] = []): MismatchVerdict {
    return judgeMismatches(tree.digests.mismatchRuns, this.#evidence, boundaries);
  }

  /** Whether the log replay must continue before its mismatches can be judged, because the next digests may resolve them. */
  mayResolve({ digests, lastProcessedZxid }: DataTree): boolean {
    const last = digests.mismatchRuns.at(-1);
    if (last === undefined) return false;
    return last.matchedAfter === null || lastProcessedZxid < (this.#evidence.accepted?.zxid ?? -1);
  }

  /** How the digests that have been replayed into `tree` so far compare with it. */
  result(tree: DataTree): Verification {
    const { unresolved: first, unresolvedCount: count, wrongDigestCount } = this.verdict(tree);
    if (first !== null) {
      const values = `expected ${first.expected.toString(16)}, got ${first.actual.toString(16)}`;
      const laterMismatches = count === 1 ? "" : `, and at ${count - 1} later transactions`;
      return { outcome: "damaged", detail: `digest mismatch at ${zxidText(first.zxid)} (${values})${laterMismatches}` };
    }
    if (this.#undigestedZxid > tree.digests.matchedZxid) {
      return { outcome: "could not check", detail: "the transactions have no digests (digest.enabled=false)" };
    }
    if (this.#isSnapshotConfirmed || tree.digests.matchedZxid !== -1) {
      const exception = `, except for ${wrongDigestCount} that the leader computed wrongly`;
      return { outcome: "healthy", detail: `the digests match${wrongDigestCount === 0 ? "" : exception}` };
    }
    const { awaited } = tree.digests;
    const detail =
      awaited === undefined
        ? "neither the snapshot nor a later transaction has a digest that confirms the tree"
        : `the snapshot was written during writes, and its digest needs the log up to ${zxidText(awaited.zxid)}`;
    return { outcome: "could not check", detail };
  }
}

/**
 * Checks a snapshot's checksums, structure and digest. The log is replayed only as far as the first digest that
 * matches. A problem in the log gives "could not check", not "damaged".
 */
export async function verifySnapshot(files: DataFiles, snapshot: SnapshotFile): Promise<Verification> {
  let replay: VerifyingLogReplay;
  let tree: DataTree;
  try {
    replay = await VerifyingLogReplay.of(files);
    tree = await load(files, snapshot, replay);
  } catch (error) {
    return failureResult(error, error instanceof DamagedDataError ? "damaged" : "could not check");
  }
  const isUndecided = () => replay.mayResolve(tree) || replay.result(tree).outcome === "could not check";
  try {
    if (isUndecided()) await replayLog(files, tree, replay, isUndecided);
  } catch (error) {
    const failure = failureResult(error, "could not check");
    if (replay.result(tree).outcome !== "damaged") return failure;
  }
  return replay.result(tree);
}

/**
 * Compares the digest of every logged transaction that follows a snapshot. After a gap that a later snapshot covers,
 * the log replay continues from that snapshot.
 */
export async function verifyLogDigests(files: DataFiles): Promise<Verification> {
  let result: Verification = { outcome: "could not check", detail: "no snapshot could be read to replay the log from" };
  let from = 0;
  try {
    for (const snapshot of (await listSnapshots(files.disk, files.snapshots)).toReversed()) {
      if (snapshot.zxid < from) continue;
      const replay = await VerifyingLogReplay.of(files);
      const tree = await load(files, snapshot, replay).catch((error: unknown) => {
        if (!(error instanceof DamagedDataError)) throw error;
      });
      if (tree === undefined) continue;
      const coveredBy = await replayLog(files, tree, replay, () => true).then(() => null, coveringSnapshot);
      const part = replay.result(tree);
      // A snapshot without a digest and without later transactions leaves nothing in the log unchecked.
      if (coveredBy === null && part.outcome !== "damaged" && tree.lastProcessedZxid === snapshot.zxid) {
        return { outcome: "healthy", detail: "no transaction follows the snapshot" };
      }
      if (coveredBy === null || part.outcome === "damaged") return part;
      from = coveredBy;
      result = { outcome: "could not check", detail: `no snapshot at or after ${zxidText(from)} could be read` };
    }
  } catch (error) {
    return failureResult(error, error instanceof DamagedDataError ? "damaged" : "could not check");
  }
  return result;
}

/** Returns the zxid of the snapshot that covers a gap, and rethrows any other error. */
function coveringSnapshot(error: unknown): Zxid {
  if (error instanceof LogGapError && error.coveredBy !== null) return error.coveredBy;
  throw error;
}

/** @throws DamagedDataError if the content is invalid */
async function load({ disk }: DataFiles, snapshot: SnapshotFile, replay: VerifyingLogReplay): Promise<DataTree> {
  try {
    const sink = replay.createSink(snapshot.zxid);
    await readSnapshot(disk, snapshot, sink);
    return sink.finish();
  } catch (error) {
    if (!isBadContent(error)) throw error;
    throw new DamagedDataError(Damage.corrupt, snapshot.path, `it cannot be read as a snapshot: ${error.message}`);
  }
}

async function replayLog(
  files: DataFiles,
  tree: DataTree,
  replay: VerifyingLogReplay,
  shouldContinue: () => boolean,
): Promise<void> {
  const { disk, logs } = files;
  await readTxnLog({
    disk,
    directory: logs,
    after: tree.lastProcessedZxid,
    continuity: await LogContinuity.read(disk, files),
    visit(entry) {
      replay.apply(tree, readTxn(entry));
      return shouldContinue();
    },
  });
}

/** Turns an error of the files or the operating system into a result, and rethrows any other. */
function failureResult(error: unknown, outcome: Verification["outcome"]): Verification {
  if (error instanceof DamagedDataError) return { outcome, detail: `${basename(error.file)}: ${error.problem}` };
  const isExpected = error instanceof StorageError || error instanceof ProtocolError || "syscall" in Object(error);
  if (!isExpected) throw error;
  return { outcome, detail: (error as Error).message.replace(/\.$/, "") };
}
