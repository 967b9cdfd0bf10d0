import type { Model } from "../checkers/model.ts";
import type { Rng } from "../environment/rng.ts";
import type { Part } from "./calls.ts";

/** The subtree of the workload. Some clients use it as their chroot. */
export const ROOT = "/app";
/** The parent of the sequential nodes. */
export const QUEUE = `${ROOT}/queue`;
/** Nodes that are set and read, and never deleted. */
export const REGISTERS = [`${ROOT}/a`, `${ROOT}/b`] as const;
/** A node that is created and deleted repeatedly. */
export const SLOT = `${ROOT}/slot`;
/** The node that duplicate sessions write to. */
export const DUPLICATE_PATH = "/duplicate";

export interface WriteContext {
  readonly rng: Rng;
  /** The committed tree, from which the write takes paths and versions that are likely to be valid. */
  readonly model: Model;
  /** The data to write, which identifies the call. */
  readonly data: string;
  /** The paths that this client has tried to delete outside a multi. The function adds to it. */
  readonly deleted: Set<string>;
  /** Whether every server has the extended writes, so that none of them falls back to several requests. */
  readonly hasExtendedWrites: boolean;
}

/** Draws a write whose effect or result would differ if it were executed twice. Some of the writes fail. */
export function drawWrite(context: WriteContext): { parts: Part[]; isMulti: boolean } {
  const { rng, model, data, deleted, hasExtendedWrites } = context;
  const register = rng.pick(REGISTERS);
  const version = model.nodes.get(register)?.version ?? 0;
  const create = (path: string, isSequential = false, isEphemeral = false): Part => ({
    kind: "create",
    path,
    data,
    isSequential,
    isEphemeral,
  });
  // The Stat of the queue changes with every child, so a result that is built too late differs from the original.
  const set: Part = { kind: "setData", path: rng.chance(0.2) ? QUEUE : register, data, version: -1 };
  const enqueue = create(`${QUEUE}/n-`, true, rng.chance(0.25));
  const items = model.childrenAt(QUEUE, Number.POSITIVE_INFINITY).map((name) => `${QUEUE}/${name}`);
  const item = items.length === 0 ? `${QUEUE}/missing` : rng.pick(items);
  const createIfAbsent: Part = { kind: "createIfAbsent", path: SLOT, data };

  if (rng.chance(0.3)) {
    const others: Part[] = [
      set,
      enqueue,
      enqueue,
      create(SLOT),
      create(`${item}/child-`, true),
      { kind: "delete", path: SLOT },
      { kind: "check", path: register, version },
      { kind: "deleteSubtree", path: rng.pick([item, SLOT]) },
      { kind: "checkAbsent", path: SLOT },
      createIfAbsent,
    ];
    const parts = Array.from({ length: rng.between(1, 3) }, () => rng.pick(others));
    parts.splice(rng.int(parts.length + 1), 0, rng.pick([set, enqueue]));
    return { parts, isMulti: true };
  }
  if (rng.chance(0.2) && !deleted.has(item)) {
    deleted.add(item);
    return { parts: [{ kind: rng.pick(["delete", "deleteSubtree"] as const), path: item }], isMulti: false };
  }
  const choices = [enqueue, enqueue, enqueue, set, set, set, { ...set, path: register, version }, create(SLOT)];
  return { parts: [rng.pick(hasExtendedWrites ? [...choices, createIfAbsent] : choices)], isMulti: false };
}
