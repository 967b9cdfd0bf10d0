/**
 * One writer's operations in their order, so that its part of the tree is known as it was after each transaction. What has no
 * known zxid left no trace in the tree, and may stand on either side of a moment between its neighbours.
 */
import { Model } from "../crash/model.ts";
import type { Observation } from "../crash/observation.ts";
import type { Operation } from "../crash/operation.ts";
import { BrokenPromise, reconcile } from "../crash/reconcile.ts";

interface Landmark {
  /** So many operations are in the model. */
  readonly count: number;
  /** None of them is later. */
  readonly zxid: number;
  readonly model: Model;
}

export class History {
  readonly #done: Operation[] = [];
  readonly #landmarks: Landmark[];
  /** The last zxid of what was acknowledged by a time, newest last. */
  readonly #acknowledged: { readonly ms: number; readonly zxid: number }[] = [];

  constructor(root: string, createdZxid: number) {
    this.#landmarks = [{ count: 0, zxid: createdZxid, model: new Model(root, { zxid: createdZxid }) }];
  }

  /** @param acknowledgedMs on the wall's clock; null: a crash left it in doubt, and it was carried out */
  add(operation: Operation, acknowledgedMs: number | null): void {
    this.#done.push(operation);
    const { zxid } = operation.stamp;
    if (acknowledgedMs !== null && zxid !== undefined) this.#acknowledged.push({ ms: acknowledgedMs, zxid });
  }

  /** Spares going through all that was before. */
  mark(): void {
    const { count, zxid, model } = this.#landmarks.at(-1) as Landmark;
    const next = { count: this.#done.length, zxid: this.#lastKnown() ?? zxid, model: model.clone() };
    for (const operation of this.#done.slice(count)) next.model.apply(operation);
    this.#landmarks.push(next);
  }

  #lastKnown(): number | undefined {
    return this.#done.findLast(({ stamp }) => stamp.zxid !== undefined)?.stamp.zxid;
  }

  /** The last transaction that must be in a backup of that time. */
  acknowledgedBefore(wallMs: number): number {
    return this.#acknowledged.findLast(({ ms }) => ms < wallMs)?.zxid ?? 0;
  }

  /** @throws BrokenPromise unless this is exactly what there was after transaction `through` */
  check(observation: Observation, through: number): void {
    const landmark = this.#landmarks.findLast(({ zxid }) => zxid <= through);
    if (landmark === undefined) throw new BrokenPromise(`0x${through.toString(16)} is before all there was`);
    const later = this.#done.slice(landmark.count);
    const end = later.findIndex(({ stamp }) => stamp.zxid !== undefined && stamp.zxid > through);
    const past = end === -1 ? later : later.slice(0, end);
    const certain = past.findLastIndex(({ stamp }) => stamp.zxid !== undefined) + 1;
    const model = landmark.model.clone();
    for (const operation of past.slice(0, certain)) model.apply(operation);
    reconcile(observation, model, past.slice(certain));
  }
}
