import { isDeepStrictEqual } from "node:util";
import type { CreateResult, Stat } from "@vivarium/client";
import { InvariantViolation } from "./reconcile.ts";

/** One write of a `ResolvingWriter`, and what the client reported for it. */
export interface WriteRecord {
  /** A sequential create, a setData of the root, a multi with both, or a create that must fail with NODEEXISTS. */
  readonly kind: "create" | "set" | "multi" | "conflict";
  /** The data that it writes, which is unique. */
  readonly data: string;
  /** Whether the connection was lost while the write was in flight. */
  isInterrupted: boolean;
  outcome: "applied" | "notApplied" | "unknown";
  /** The results of an applied write. */
  created?: CreateResult;
  set?: Stat;
}

interface FinalNode {
  readonly path: string;
  readonly data: string;
  readonly stat: Stat;
}

/** A writer's root, and its children in the order of their creation. */
export interface FinalState {
  readonly root: FinalNode;
  readonly children: readonly FinalNode[];
}

/**
 * Checks a writer's records, which are in call order, against the final tree. The children must be the applied creates,
 * once each and in order, with the names and Stats that the client returned. The root's version must count the applied
 * sets. Only a lone setData with an unknown outcome leaves a doubt, which lasts until the next returned version.
 *
 * @returns The number of interrupted writes that are known to be applied.
 * @throws InvariantViolation
 */
export function checkWriteRecords(
  name: string,
  records: readonly WriteRecord[],
  { root, children }: FinalState,
): number {
  const fail = (problem: string): never => {
    throw new InvariantViolation(`${name}: ${problem}`);
  };
  let childCount = 0;
  let applied = 0;
  let version = 0;
  /** The data that the root may have: that of the last applied set, and of the sets in doubt after it. */
  let candidates = [""];
  let setsInDoubt = 0;
  const checkVersion = (what: string, actual: number): void => {
    if (actual < version || actual > version + setsInDoubt)
      fail(`${what} has version ${actual}, but ${version} sets were applied and ${setsInDoubt} more are in doubt`);
  };

  for (const { kind, data, outcome, created, set, isInterrupted } of records) {
    const what = `write ${data} (${kind}, reported as ${outcome})`;
    const child = children[childCount];
    const isApplied = kind === "set" ? outcome === "applied" : child?.data === data;
    if (outcome === "applied" && !isApplied) fail(`${what} is not the next child, which is write ${child?.data}`);
    if (outcome === "notApplied" && isApplied) fail(`${what} is in the tree as ${child?.path}`);
    if (kind === "set" && outcome === "unknown") {
      setsInDoubt++;
      candidates.push(data);
    }
    if (!isApplied) continue;
    if (isInterrupted) applied++;
    if (kind !== "set") childCount++;
    if (created !== undefined && !isDeepStrictEqual(created, { path: child?.path, stat: child?.stat }))
      fail(`${what} returned another name or Stat than that of ${child?.path}`);
    if (kind === "create") continue;
    version++;
    candidates = [data];
    if (set === undefined) continue;
    checkVersion(`the result of ${what}`, set.version);
    if (set.numChildren !== childCount) fail(`${what} returned ${set.numChildren} children instead of ${childCount}`);
    version = set.version;
    setsInDoubt = 0;
  }

  const surplus = children[childCount];
  if (surplus !== undefined) fail(`${surplus.path} holds write ${surplus.data}, applied twice or out of order`);
  checkVersion("the root", root.stat.version);
  if (!candidates.includes(root.data)) fail(`the root holds write ${root.data} instead of ${candidates.join(" or ")}`);
  return applied;
}
