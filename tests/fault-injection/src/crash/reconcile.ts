import type { InferredZxids, Model } from "./model.ts";
import { difference, type Observation } from "./observation.ts";
import type { Operation } from "./operation.ts";

/** The server violated a guarantee, such as durability or ordering. */
export class InvariantViolation extends Error {
  override readonly name = "BrokenPromise";
}

/** A server lacks a write that was acknowledged. */
export class LostWrite extends InvariantViolation {}

/**
 * Determines which in-doubt operations (sent but not acknowledged before a crash) were applied. A session's writes are
 * applied atomically and in order, so the tree must reflect the acknowledged operations plus a prefix of `inDoubt`.
 *
 * @param model The state after all acknowledged operations. It is advanced to the observed state.
 * @returns The length of the prefix. The observed zxids are stored in the operations' stamps.
 * @throws InvariantViolation if no prefix matches. The message lists the difference for each prefix.
 */
export function reconcile(observation: Observation, model: Model, inDoubt: readonly Operation[]): number {
  const differences: string[] = [];
  for (const next of [...inDoubt, undefined]) {
    const inferred: InferredZxids = new Map();
    const mismatch = difference(observation, model, inferred);
    if (mismatch === undefined) {
      for (const [stamp, zxid] of inferred) stamp.zxid = zxid;
      return differences.length;
    }
    differences.push(`with ${differences.length} of ${inDoubt.length} in-doubt operations applied: ${mismatch}`);
    if (next !== undefined) model.apply(next);
  }
  throw new InvariantViolation(`${model.root} does not match any prefix of its writes\n${differences.join("\n")}`);
}
