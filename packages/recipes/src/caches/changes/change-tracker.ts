import type { NodeEvent, Stat } from "@vivarium/client";
import { byZxid, differences, inferredChange, type NodeChange, type ZxidIndex } from "./differences.ts";

/**
 * Reports that nodes at or below `path` may have been deleted after `zxid`, and that their names cannot be determined.
 * Read that subtree again.
 */
export interface ChangeGap {
  /** Identifies the event as a gap. */
  readonly type: "gap";
  /** The root of the subtree in which nodes may have been deleted. */
  readonly path: string;
  /** All changes up to this zxid have been reported, or precede `since`. */
  readonly zxid: number;
}

interface ReportedZxids {
  czxid: number;
  mzxid: number;
}

/** The zxids that a scan records for a node. */
export type NodeZxids = Pick<Stat, "czxid" | "mzxid" | "pzxid">;

/**
 * Derives the changes below a path from two overlapping sources: ordered watch events, and full scans of the subtree
 * after events were missed.
 *
 * It records the last reported czxid and mzxid of each node. That suppresses duplicates and detects nodes that were
 * deleted and re-created. It performs no I/O.
 */
export class ChangeTracker {
  readonly #nodes = new Map<string, ReportedZxids>();

  /** Records the initial scan without reporting changes. */
  begin(scan: ReadonlyMap<string, NodeZxids>): void {
    for (const [path, { czxid, mzxid }] of scan) this.#nodes.set(path, { czxid, mzxid });
  }

  /**
   * Records the initial scan and reports the changes after `since`. With `since` 0, every node is reported as created.
   */
  beginSince(root: string, scan: ReadonlyMap<string, NodeZxids>, since: number): (NodeChange | ChangeGap)[] {
    this.begin(scan);
    const changes: NodeChange[] = [];
    const gaps: ChangeGap[] = [];
    // A root that is missing or new may have had a predecessor, and no parent in the scan would show that.
    const isRootUnchanged = (scan.get(root)?.czxid ?? Number.POSITIVE_INFINITY) <= since;
    if (since > 0 && !isRootUnchanged) gaps.push({ type: "gap", path: root, zxid: since });
    for (const [path, { czxid, mzxid, pzxid }] of scan) {
      if (since === 0 || czxid > since) changes.push(inferredChange("created", path, czxid));
      else {
        if (mzxid > since) changes.push(inferredChange("dataChanged", path, mzxid));
        if (pzxid > since) gaps.push({ type: "gap", path, zxid: since });
      }
    }
    return [...gaps, ...changes.sort(byZxid)];
  }

  /** Processes a watch event, which may be older than the last scan. */
  observe({ type, path, zxid }: NodeEvent & { zxid: number }): NodeChange[] {
    const reportedZxids = this.#nodes.get(path);
    const change = { path, zxid, observed: true };
    switch (type) {
      case "created": {
        if (reportedZxids !== undefined && reportedZxids.czxid >= zxid) return [];
        this.#nodes.set(path, { czxid: zxid, mzxid: zxid });
        const created = { ...change, type } as const;
        return reportedZxids === undefined ? [created] : [inferredChange("deleted", path, null), created];
      }
      case "dataChanged":
        if (reportedZxids === undefined || reportedZxids.mzxid >= zxid) return [];
        reportedZxids.mzxid = zxid;
        return [{ ...change, type }];
      case "deleted":
        if (reportedZxids === undefined || reportedZxids.czxid > zxid) return [];
        this.#nodes.delete(path);
        return [{ ...change, type }];
      default:
        return [];
    }
  }

  /** Compares a new full scan with the known state. The result is ordered as by `differences`. */
  compare(scan: ReadonlyMap<string, NodeZxids>): NodeChange[] {
    const changes = differences(indexOf(this.#nodes), indexOf(scan));
    this.#nodes.clear();
    this.begin(scan);
    return changes;
  }
}

/**
 * Follows a stream that resumed by watch replay, and so has no scan to compare with. It remembers only how far the reported
 * changes reach, so that a scan after a gap can continue from there.
 */
export class WatchReplayPosition {
  /** All changes up to this zxid have been reported. */
  #completeZxid: number;
  /** The latest transaction that was reported at least in part, and the last change that it made to each path. */
  #lastZxid = 0;
  readonly #lastChanges = new Map<string, NodeChange["type"]>();

  constructor(since: number) {
    this.#completeZxid = since;
  }

  complete(zxid: number): void {
    this.#completeZxid = Math.max(this.#completeZxid, zxid);
  }

  observe({ type, path, zxid }: NodeEvent & { zxid: number }): NodeChange[] {
    if (type === "childrenChanged") return [];
    if (zxid !== this.#lastZxid) this.#lastChanges.clear();
    this.#lastZxid = zxid;
    this.complete(zxid - 1);
    const isNew = type === "dataChanged" && this.#lastChanges.get(path) === "created";
    if (!isNew) this.#lastChanges.set(path, type);
    return [{ type, path, zxid, observed: true }];
  }

  /** Starts `tracker` with a scan, and returns the changes in the scan that have not been reported. */
  handOver(tracker: ChangeTracker, root: string, scan: ReadonlyMap<string, NodeZxids>): (NodeChange | ChangeGap)[] {
    const gaps: ChangeGap[] = [];
    const changes: NodeChange[] = [];
    for (const change of tracker.beginSince(root, scan, this.#completeZxid)) {
      const { type, path, zxid } = change;
      const mzxid = scan.get(path)?.mzxid ?? 0;
      if (type === "gap") gaps.push(change);
      else if (zxid !== this.#lastZxid || this.#lastChanges.get(path) !== type) changes.push(change);
      else if (mzxid > zxid) changes.push(inferredChange("dataChanged", path, mzxid));
    }
    return [...gaps, ...changes.sort(byZxid)];
  }
}

const indexOf = (nodes: ReadonlyMap<string, ReportedZxids>): ZxidIndex => ({
  paths: () => nodes.keys(),
  czxid: (path) => nodes.get(path)?.czxid ?? 0,
  mzxid: (path) => nodes.get(path)?.mzxid ?? 0,
});
