/**
 * Finds out what has happened below a path, from two sources that overlap: events, in order and one by one, and readings of
 * the whole subtree after a time without events. It keeps where each node stood when it was last told of, by czxid and mzxid, so
 * that nothing is told twice and a node that was deleted and made again is seen as such.
 *
 * A machine without I/O: events and readings in, changes out.
 */
import type { NodeEvent, Stat } from "@vivarium/client";
import { byZxid, differences, foundOut, type NodeChange, type Reading } from "./differences.ts";

/** Children of `path` may have been deleted since the zxid, and nobody knows which. */
export interface Gap {
  readonly type: "gap";
  readonly path: string;
  readonly zxid: number;
}

interface Known {
  czxid: number;
  mzxid: number;
}

/** What a reading tells of a node. */
export type Standing = Pick<Stat, "czxid" | "mzxid" | "pzxid">;

export class ChangeTracker {
  readonly #nodes = new Map<string, Known>();

  /** Where all nodes stand at the beginning, without telling. */
  begin(found: ReadonlyMap<string, Standing>): void {
    for (const [path, { czxid, mzxid }] of found) this.#nodes.set(path, { czxid, mzxid });
  }

  /** The first reading of somebody who knows everything up to a zxid, but not what that was. 0: nothing. */
  beginSince(root: string, found: ReadonlyMap<string, Standing>, since: number): (NodeChange | Gap)[] {
    this.begin(found);
    const changes: NodeChange[] = [];
    const gaps: Gap[] = [];
    if (since > 0 && found.size === 0) gaps.push({ type: "gap", path: root, zxid: since });
    for (const [path, { czxid, mzxid, pzxid }] of found) {
      if (since === 0 || czxid > since) changes.push(foundOut("created", path, czxid));
      else {
        if (mzxid > since) changes.push(foundOut("dataChanged", path, mzxid));
        if (pzxid > since) gaps.push({ type: "gap", path, zxid: since });
      }
    }
    return [...gaps, ...changes.sort(byZxid)];
  }

  /** An event, which may be older than the last reading. */
  observe({ type, path, zxid }: NodeEvent & { zxid: number }): NodeChange[] {
    const known = this.#nodes.get(path);
    const change = { path, zxid, observed: true };
    switch (type) {
      case "created": {
        if (known !== undefined && known.czxid >= zxid) return [];
        this.#nodes.set(path, { czxid: zxid, mzxid: zxid });
        const created = { ...change, type } as const;
        return known === undefined ? [created] : [foundOut("deleted", path, null), created];
      }
      case "dataChanged":
        if (known === undefined || known.mzxid >= zxid) return [];
        known.mzxid = zxid;
        return [{ ...change, type }];
      case "deleted":
        if (known === undefined || known.czxid > zxid) return [];
        this.#nodes.delete(path);
        return [{ ...change, type }];
      default:
        return [];
    }
  }

  /** A new reading of everything. Deletions come first, children before their parents; then all else in its order. */
  compare(found: ReadonlyMap<string, Standing>): NodeChange[] {
    const changes = differences(readingOf(this.#nodes), readingOf(found));
    this.#nodes.clear();
    this.begin(found);
    return changes;
  }
}

const readingOf = (nodes: ReadonlyMap<string, Known>): Reading => ({
  paths: () => nodes.keys(),
  czxid: (path) => nodes.get(path)?.czxid ?? 0,
  mzxid: (path) => nodes.get(path)?.mzxid ?? 0,
});
