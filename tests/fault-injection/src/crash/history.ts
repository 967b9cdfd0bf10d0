import { Model } from "../crash/model.ts";
import type { Observation } from "../crash/observation.ts";
import type { Operation } from "../crash/operation.ts";
import { InvariantViolation, reconcile } from "../crash/reconcile.ts";

interface Checkpoint {
  /** Number of operations applied to the model. */
  readonly count: number;
  /** The highest zxid of those operations. */
  readonly zxid: number;
  readonly model: Model;
}

/**
 * One writer's operations in order, from which its subtree can be reconstructed as of any transaction. An operation
 * with an unknown zxid left no trace in the tree, so it may have happened at any time between its neighbors.
 */
export class History {
  readonly #operations: Operation[] = [];
  readonly #checkpoints: Checkpoint[];
  /** The time and zxid of each acknowledged write, oldest first. */
  readonly #acknowledged: { readonly ms: number; readonly zxid: number }[] = [];

  constructor(root: string, createdZxid: number) {
    this.#checkpoints = [{ count: 0, zxid: createdZxid, model: new Model(root, { zxid: createdZxid }) }];
  }

  /**
   * @param acknowledgedMs The wall-clock time of the acknowledgement, or null if the operation was applied but a crash
   *   prevented the reply.
   */
  add(operation: Operation, acknowledgedMs: number | null): void {
    this.#operations.push(operation);
    const { zxid } = operation.stamp;
    if (acknowledgedMs !== null && zxid !== undefined) this.#acknowledged.push({ ms: acknowledgedMs, zxid });
  }

  /** Saves a checkpoint, so that `check` does not have to replay the earlier operations. */
  saveCheckpoint(): void {
    const { count, zxid, model } = this.#checkpoints.at(-1) as Checkpoint;
    const next = { count: this.#operations.length, zxid: this.#lastKnownZxid() ?? zxid, model: model.clone() };
    for (const operation of this.#operations.slice(count)) next.model.apply(operation);
    this.#checkpoints.push(next);
  }

  #lastKnownZxid(): number | undefined {
    return this.#operations.findLast(({ stamp }) => stamp.zxid !== undefined)?.stamp.zxid;
  }

  /** Returns the last zxid that a backup taken at this time must contain. */
  acknowledgedBefore(wallMs: number): number {
    return this.#acknowledged.findLast(({ ms }) => ms < wallMs)?.zxid ?? 0;
  }

  /** @throws InvariantViolation unless the observation equals the state after transaction `through`. */
  check(observation: Observation, through: number): void {
    const checkpoint = this.#checkpoints.findLast(({ zxid }) => zxid <= through);
    if (checkpoint === undefined)
      throw new InvariantViolation(`zxid 0x${through.toString(16)} is before the start of the history`);
    const later = this.#operations.slice(checkpoint.count);
    const end = later.findIndex(({ stamp }) => stamp.zxid !== undefined && stamp.zxid > through);
    const past = end === -1 ? later : later.slice(0, end);
    const certainCount = past.findLastIndex(({ stamp }) => stamp.zxid !== undefined) + 1;
    const model = checkpoint.model.clone();
    for (const operation of past.slice(0, certainCount)) model.apply(operation);
    reconcile(observation, model, past.slice(certainCount));
  }
}
