/**
 * Compares the trees in two snapshot files of any size and node order. The first pass fingerprints the left file. The
 * right file is then read to find new and changed nodes, and the left file again to get their old values. If the
 * changed nodes exceed the memory limit, the last two passes are repeated for the rest.
 */
import { crc32 } from "node:zlib";
import type { ACL, SnapshotNode } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { aclText } from "../format.ts";
import { isBelow } from "../logs/selection.ts";
import { type Fingerprint, Fingerprints, fingerprintOf, Mark } from "./fingerprints.ts";
import { entryOf, type NodeEntry, pathOf, readNodes } from "./read-nodes.ts";

export interface CompareOptions {
  readonly disk: Disk;
  readonly left: string;
  readonly right: string;
  /** The root of the subtree to compare. Default: "/". */
  readonly top?: string;
  /** If true, also compares versions, zxids and times. By default only data, ACL and owner are compared. */
  readonly withStat?: boolean;
  /** The approximate memory limit for buffered nodes, in bytes. */
  readonly keptBytes?: number;
}

/** A node that differs between the two files. `left` or `right` is null if that file does not have the node. */
export interface Difference {
  readonly path: string;
  readonly left: NodeEntry | null;
  readonly right: NodeEntry | null;
}

const KEPT_BYTES = 32 * 1024 * 1024;
/** The estimated memory overhead of a node, excluding its data. */
const ENTRY_BYTES = 1024;

type Acls = ReadonlyMap<number, readonly ACL[]>;

/**
 * Yields the nodes that exist only in the right file, then the other differences. @throws StorageError if a file is not
 * a complete snapshot
 */
export async function* compareSnapshots(options: CompareOptions): AsyncGenerator<Difference[], void, undefined> {
  const { disk, left, right, top = "/", withStat = false, keptBytes = KEPT_BYTES } = options;
  const fingerprints = new Fingerprints();
  const fingerprint: Fingerprint = { high: 0, low: 0, content: 0 };
  const fingerprintNode = (node: SnapshotNode, acls: Acls): Fingerprint =>
    fingerprintOf(node, aclChecksum(acls, node.aclId), withStat, fingerprint);
  const isInSubtree = (node: SnapshotNode): boolean => top === "/" || isBelow(pathOf(node), top);

  await readNodes({
    disk,
    path: left,
    keep: (node, acls) => void (isInSubtree(node) && fingerprints.add(fingerprintNode(node, acls))),
  }).next();
  const created = readNodes({
    disk,
    path: right,
    keep(node, acls): Difference | undefined {
      if (!isInSubtree(node)) return undefined;
      const slot = fingerprints.find(fingerprintNode(node, acls));
      if (slot === -1) return { path: pathOf(node), left: null, right: entryOf(node, acls) };
      fingerprints.setMark(slot, fingerprints.hasContent(slot, fingerprint.content) ? Mark.same : Mark.differs);
      return undefined;
    },
  });
  for await (const batch of created) yield batch;

  for (let isFirst = true, isMore = true; isMore; isFirst = false) {
    isMore = false;
    let bufferedBytes = 0;
    const changed = new Map<number, NodeEntry>();
    const keepChanged = (node: SnapshotNode, acls: Acls): undefined => {
      if (!isInSubtree(node)) return;
      const slot = fingerprints.find(fingerprintNode(node, acls));
      if (slot === -1 || fingerprints.mark(slot) !== Mark.differs) return;
      if (bufferedBytes > keptBytes) isMore = true;
      else {
        changed.set(slot, entryOf(node, acls));
        bufferedBytes += ENTRY_BYTES + Math.max(0, node.dataLength);
      }
    };
    await readNodes({ disk, path: right, keep: keepChanged }).next();
    yield* readNodes({
      disk,
      path: left,
      keep(node, acls): Difference | undefined {
        if (!isInSubtree(node)) return undefined;
        const slot = fingerprints.find(fingerprintNode(node, acls));
        const isDeleted = isFirst && fingerprints.mark(slot) === Mark.onlyLeft;
        const after = changed.get(slot);
        if (after !== undefined) fingerprints.setMark(slot, Mark.reported);
        else if (!isDeleted) return undefined;
        return { path: pathOf(node), left: entryOf(node, acls), right: after ?? null };
      },
    });
  }
}

/** Hashes the content of an ACL, because ACL IDs differ between files. */
function aclChecksum(acls: Acls, id: number): number {
  const acl = acls.get(id);
  return acl === undefined ? 0 : crc32(acl.map(aclText).sort().join());
}
