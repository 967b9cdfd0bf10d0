/**
 * Sequence counters of copied and restored nodes.
 *
 * A parent counts every child ever created under it, and a sequential create appends that count to the new name. A
 * recreated parent starts at 0, so it would hand out old numbers again, or fail with NodeExists. The counter is therefore
 * part of the data. It is only ever raised.
 */
import { childPath, type Stat, type ZooKeeper } from "@vivarium/client";
import { raiseSequenceName } from "@vivarium/core/protocol";
import { integer, valueFlag } from "../commands/parameters.ts";
import type { TaskContext } from "../commands/walk.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";

const DEFAULT_MAX_STEPS = 1_000_000;
/** Limits of one multi, which blocks the server while it is applied. */
const MAX_STEPS_PER_MULTI = 500;
const MAX_PATH_BYTES_PER_MULTI = 256 * 1024;

export const maxSequenceSteps = valueFlag(
  "",
  integer("steps", 0),
  `On Apache ZooKeeper, the maximum number of temporary nodes to create to advance one sequence counter (default ${DEFAULT_MAX_STEPS})`,
);

export interface SequenceContext extends TaskContext {
  /** The value of `--max-sequence-steps`. */
  readonly maxSequenceSteps?: number | undefined;
}

/** The number that the next sequential child gets. `Stat.cversion` counts creates plus deletes, and wraps at 2³¹. */
export function nextSequenceOf({ cversion, numChildren }: Stat): number {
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
 * @throws ShellUsageError if that takes more than `maxSequenceSteps`; RequestError if the server refuses
 */
export async function raiseSequence(
  zk: ZooKeeper,
  path: string,
  sequence: number,
  context: SequenceContext,
): Promise<void> {
  const { signal, progress, maxSequenceSteps = DEFAULT_MAX_STEPS } = context;
  const child = childPath(path, raiseSequenceName(sequence));
  const read = async () => nextSequenceOf((await zk.getACL(path, { signal })).stat);
  const step = (count: number) => {
    const multi = zk.multi();
    for (let i = 0; i < count; i++) multi.create(child, null).delete(child);
    return multi.commit({ signal });
  };
  if ((await read()) >= sequence) return;
  await step(1);
  const reached = await read();
  if (sequence - reached > maxSequenceSteps) {
    throw new ShellUsageError(
      `it is ${reached}, and this server raises it by only one per create (it is not Vivarium, or ADMIN permission is missing). To run them all, add --max-sequence-steps ${sequence - reached}`,
    );
  }
  const fitting = Math.floor(MAX_PATH_BYTES_PER_MULTI / (2 * Buffer.byteLength(child)));
  const stepsPerMulti = Math.max(1, Math.min(MAX_STEPS_PER_MULTI, fitting));
  for (let next = reached; next < sequence; next += stepsPerMulti) {
    await step(Math.min(stepsPerMulti, sequence - next));
    progress.count(next, `sequence numbers skipped under ${path}`, sequence);
  }
}
