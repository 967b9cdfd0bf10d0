/** A change to one node. */
export interface NodeChange {
  /** The kind of change. */
  readonly type: "created" | "deleted" | "dataChanged";
  /** The path of the changed node. */
  readonly path: string;
  /** The zxid of the change, or null for a deletion that was inferred later. */
  readonly zxid: number | null;
  /**
   * True if a watch event reported the change. False if it was inferred by comparing two scans, in which case
   * intermediate changes may be missing.
   */
  readonly observed: boolean;
}

/** The czxid and mzxid of each node in a scan. */
export interface ZxidIndex {
  paths(): Iterable<string>;
  /** Returns the czxid of a node, or 0 if the node does not exist. */
  czxid(path: string): number;
  /** Returns the mzxid of a node, or 0 if the node does not exist. */
  mzxid(path: string): number;
  /** Returns a checksum of the node's data, if the scan has read it. Zxids can repeat in a replaced ensemble. */
  checksum?(path: string): number;
}

/**
 * Returns the changes between two scans: first the deletions, children before parents, then the rest in zxid order.
 *
 * Nodes are compared by czxid and mzxid. A re-created node is thus reported as deleted and created, even if its version
 * is unchanged.
 */
export function differences(before: ZxidIndex, now: ZxidIndex): NodeChange[] {
  const deleted: NodeChange[] = [];
  const others: NodeChange[] = [];
  for (const path of before.paths()) {
    if (before.czxid(path) !== now.czxid(path)) deleted.push(inferredChange("deleted", path, null));
  }
  for (const path of now.paths()) {
    if (before.czxid(path) !== now.czxid(path)) others.push(inferredChange("created", path, now.czxid(path)));
    else if (before.mzxid(path) !== now.mzxid(path) || before.checksum?.(path) !== now.checksum?.(path))
      others.push(inferredChange("dataChanged", path, now.mzxid(path)));
  }
  deleted.sort((a, b) => b.path.length - a.path.length);
  return [...deleted, ...others.sort(byZxid)];
}

export function inferredChange(type: NodeChange["type"], path: string, zxid: number | null): NodeChange {
  return { type, path, zxid, observed: false };
}

/** Orders changes by zxid. Within one transaction, parents come before children. */
export function byZxid(a: NodeChange, b: NodeChange): number {
  return (a.zxid ?? 0) - (b.zxid ?? 0) || a.path.length - b.path.length;
}
