import type { SnapshotNode } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import { PathMap } from "../../tree/index.ts";
import { isBelow } from "../logs/selection.ts";
import { pathOf, readNodes, type SnapshotInfo } from "./read-nodes.ts";

/**
 * Node counts and data sizes of one subtree. Totals are kept only down to a given depth, so a snapshot of any size
 * needs little memory.
 */
export interface SubtreeTotals {
  readonly path: string;
  /** The number of nodes, including the subtree's root. */
  nodes: number;
  /** The total data size of these nodes. */
  dataBytes: number;
  children: number;
}

export interface SummaryOptions {
  readonly disk: Disk;
  readonly path: string;
  /** The root of the subtree to summarize. Default: "/". */
  readonly top?: string;
  /** The number of levels below `top` that get separate totals. */
  readonly depth: number;
}

export interface Summary {
  readonly info: SnapshotInfo;
  /** Sorted by path, so parents precede their children. */
  readonly subtrees: readonly SubtreeTotals[];
}

export async function summarize({ disk, path, top = "/", depth }: SummaryOptions): Promise<Summary> {
  const sums = new PathMap<SubtreeTotals>();
  const keep = (node: SnapshotNode): undefined => {
    const nodePath = pathOf(node);
    if (!isBelow(nodePath, top)) return;
    const dataBytes = Math.max(0, node.dataLength);
    let level = 0;
    for (let end = top === "/" ? 1 : top.length; level <= depth; level++) {
      const ancestor = nodePath.slice(0, end);
      const sum = sums.get(ancestor) ?? { path: ancestor, nodes: 0, dataBytes: 0, children: 0 };
      if (sum.nodes === 0) sums.set(ancestor, sum);
      sum.nodes++;
      sum.dataBytes += dataBytes;
      if (end >= nodePath.length) break;
      const next = nodePath.indexOf("/", end + 1);
      if (next === -1) sum.children++;
      end = next === -1 ? nodePath.length : next;
    }
  };
  const info = (await readNodes({ disk, path, keep }).next()).value as SnapshotInfo;
  const subtrees = Array.from(sums, ([, sum]) => sum).sort((a, b) => (a.path < b.path ? -1 : 1));
  return { info, subtrees };
}
