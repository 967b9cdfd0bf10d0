/**
 * What has happened between two readings of the same nodes, as far as it can still be seen: by czxid and mzxid, so that a node that was
 * deleted and made again is told as both, though its version may be the same.
 */

export interface NodeChange {
  readonly type: "created" | "deleted" | "dataChanged";
  readonly path: string;
  /** The transaction behind it; null for a deletion that was found out later. */
  readonly zxid: number | null;
  /** True: told by an event. False: found out by comparing, so that there may have been more of the kind before it. */
  readonly observed: boolean;
}

/** Where each node stood. */
export interface Reading {
  paths(): Iterable<string>;
  /** 0 when there is no such node. */
  czxid(path: string): number;
  /** 0 when there is no such node. */
  mzxid(path: string): number;
}

/** Deletions come first, children before their parents; then all else in its order. */
export function differences(before: Reading, now: Reading): NodeChange[] {
  const deleted: NodeChange[] = [];
  const others: NodeChange[] = [];
  for (const path of before.paths()) {
    if (before.czxid(path) !== now.czxid(path)) deleted.push(foundOut("deleted", path, null));
  }
  for (const path of now.paths()) {
    if (before.czxid(path) !== now.czxid(path)) others.push(foundOut("created", path, now.czxid(path)));
    else if (before.mzxid(path) !== now.mzxid(path)) others.push(foundOut("dataChanged", path, now.mzxid(path)));
  }
  deleted.sort((a, b) => b.path.length - a.path.length);
  return [...deleted, ...others.sort(byZxid)];
}

export function foundOut(type: NodeChange["type"], path: string, zxid: number | null): NodeChange {
  return { type, path, zxid, observed: false };
}

/** Of one transaction, parents come before children. */
export function byZxid(a: NodeChange, b: NodeChange): number {
  return (a.zxid ?? 0) - (b.zxid ?? 0) || a.path.length - b.path.length;
}
