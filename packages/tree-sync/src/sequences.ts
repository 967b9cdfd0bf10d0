/**
 * Sequence counters of copied and restored nodes.
 *
 * A parent counts every child ever created under it, and a sequential create appends that count to the new name. A
 * recreated parent starts at 0, so it would hand out old numbers again, or fail with NodeExists. The counter is therefore
 * part of the data. It is only ever raised.
 */
import { raiseSequenceName } from "@vivarium/core/protocol";
import { absolutePath } from "./entry.ts";
import { type NodeStat, type TreeStore, TreeSyncError, type Write } from "./tree-store.ts";

export const DEFAULT_MAX_SEQUENCE_STEPS = 1_000_000;
/** Limits of one multi, which blocks the server while it is applied. */
const MAX_STEPS_PER_MULTI = 500;
const MAX_PATH_BYTES_PER_MULTI = 256 * 1024;

/** The number that the next sequential child gets. `Stat.cversion` counts creates plus deletes, and wraps at 2³¹. */
export function nextSequenceOf({ cversion, numChildren }: NodeStat): number {
  return ((cversion + numChildren) >>> 0) / 2;
}

/** Whether a sequential create could have produced this name. */
export const mayBeSequential = (name: string): boolean => /\d{10}$/.test(name);

/**
 * The minimum counter of this node's parent, inferred from the name alone. Timestamps also end in ten digits, so only a
 * suffix of exactly ten digits with a leading zero counts.
 */
export function impliedSequence(path: string): number {
  const suffix = /(?<!\d)0\d{9}$/.exec(path)?.[0];
  return suffix === undefined ? 0 : Number(suffix) + 1;
}

/**
 * Raises the counter of `path` to at least `sequence`, by creating and deleting a temporary child in one multi. Vivarium
 * recognizes the child's name and needs one step. Apache ZooKeeper counts it as one create, so it needs a step per number.
 *
 * @throws TreeSyncError if that takes more than `maxSequenceSteps`; the store's error if the server refuses
 */
export async function raiseSequence(
  store: TreeStore,
  path: string,
  sequence: number,
  maxSequenceSteps = DEFAULT_MAX_SEQUENCE_STEPS,
): Promise<void> {
  const child = absolutePath(path, `/${raiseSequenceName(sequence)}`);
  const read = async () => {
    const stat = await store.stat(path);
    if (stat === undefined) throw new TreeSyncError("the node was deleted");
    return nextSequenceOf(stat);
  };
  const pair: Write[] = [
    { op: "create", path: child, entry: { data: null } },
    { op: "delete", path: child, version: 0 },
  ];
  const step = (count: number) => store.commit(Array.from({ length: count }, () => pair).flat());
  if ((await read()) >= sequence) return;
  await step(1);
  const reached = await read();
  if (sequence - reached > maxSequenceSteps) {
    throw new TreeSyncError(
      `it is ${reached}, and this server raises it by only one per create (it is not Vivarium, or ADMIN permission is missing). To run them all, use the command line with --max-sequence-steps ${sequence - reached}`,
    );
  }
  const fitting = Math.floor(MAX_PATH_BYTES_PER_MULTI / (2 * new TextEncoder().encode(child).length));
  const stepsPerMulti = Math.max(1, Math.min(MAX_STEPS_PER_MULTI, fitting));
  for (let next = reached; next < sequence; next += stepsPerMulti) {
    await step(Math.min(stepsPerMulti, sequence - next));
    store.showProgress?.(next, `sequence numbers skipped under ${path}`, sequence);
  }
}
