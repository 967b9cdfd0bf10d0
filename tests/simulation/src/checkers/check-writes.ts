import { errorName, OpCode, type Zxid, zxidHex } from "@vivarium/core/protocol";
import type { History, Operation } from "../workload/history.ts";
import { DOUBLE_PREFIX } from "../workload/session-double.ts";
import { isOfSafeWrites } from "./check-safe-writes.ts";
import type { Committed, Effect } from "./committed.ts";
import { hex } from "./model.ts";
import type { Truth } from "./truth.ts";
import { violation } from "./violation.ts";

const WRITES: readonly string[] = ["create", "setData", "delete", "multi"];

/** The transaction of each write that was committed. */
export type Placement = ReadonlyMap<Operation, Committed>;

export function isWrite({ kind }: Operation): boolean {
  return WRITES.includes(kind);
}

export function describeOperation({ index, session, kind, path, outcome }: Operation): string {
  return `#${index} of ${session.name} (${kind} ${path}, ${outcome})`;
}

/**
 * Checks that writes are linearizable. Each acknowledged write is a separate committed transaction with the requested
 * effect, ordered between its call and its return, and in its session's request order. The history contains no rejected
 * or unsent write, and no transaction that was not requested.
 */
export function checkWrites(history: History, committedHistory: Truth): Placement {
  const placement = place(history, committedHistory);
  for (const operation of history.operations) {
    if (!isWrite(operation)) continue;
    const txn = placement.get(operation);
    if (operation.outcome === "ok") checkAcknowledged(operation, txn, committedHistory);
    else if (txn !== undefined) checkUnacknowledged(operation, txn, committedHistory);
  }
  for (const session of history.sessions) checkOrder(session.operations, placement, committedHistory);
  checkPhantoms(history, placement, committedHistory);
  return placement;
}

function place(history: History, committedHistory: Truth): Map<Operation, Committed> {
  const byData = new Map<string, Committed>();
  const deletes = new Map<string, Committed[]>();
  for (const txn of committedHistory.history) {
    for (const effect of txn.effects) {
      if (effect.kind !== "delete") {
        if (effect.data !== "" && !byData.has(effect.data)) byData.set(effect.data, txn);
        continue;
      }
      if (txn.type !== OpCode.delete) continue;
      const key = `${hex(txn.sessionId)} ${effect.path}`;
      const list = deletes.get(key) ?? [];
      list.push(txn);
      deletes.set(key, list);
    }
  }
  const placement = new Map<Operation, Committed>();
  for (const operation of history.operations) {
    const data = operation.kind === "multi" ? operation.parts.find((part) => part.data !== "")?.data : operation.data;
    const txn = data === undefined || data === "" ? undefined : byData.get(data);
    if (isWrite(operation) && txn !== undefined) placement.set(operation, txn);
  }
  placeDeletes(history, deletes, placement);
  return placement;
}

/**
 * A delete has no data that identifies it. Acknowledged deletes are matched to transactions first, then those with an
 * unknown outcome.
 */
function placeDeletes(history: History, deletes: Map<string, Committed[]>, placement: Map<Operation, Committed>): void {
  for (const outcomes of [["ok"], ["unknown", "pending"]]) {
    for (const operation of history.operations) {
      if (operation.kind !== "delete" || !outcomes.includes(operation.outcome)) continue;
      const left = deletes.get(`${hex(operation.session.id)} ${operation.path}`) ?? [];
      const at = left.findIndex(
        ({ zxid }) => zxid > operation.toldBefore && (operation.outcome !== "ok" || zxid <= operation.seen),
      );
      if (at === -1) continue;
      placement.set(operation, left[at] as Committed);
      left.splice(at, 1);
    }
  }
}

function checkAcknowledged(operation: Operation, txn: Committed | undefined, committedHistory: Truth): void {
  const { session, toldBefore, seen, path } = operation;
  const told = (rule: string, what: string): void =>
    committedHistory.report(violation(rule, `${describeOperation(operation)} ${what}`, path, session.name));
  if (txn === undefined) return told("acknowledged writes are committed", "is not in the committed history");
  if (txn.sessionId !== session.id)
    told("writes belong to their session", `was applied for session 0x${hex(txn.sessionId)}`);
  if (txn.zxid <= toldBefore) {
    told(
      "writes are linearizable",
      `is 0x${zxidHex(txn.zxid)}, but 0x${zxidHex(toldBefore)} was visible before the call`,
    );
  }
  if (txn.zxid > seen) {
    told("a reply carries its zxid", `is 0x${zxidHex(txn.zxid)}, but its reply carried only 0x${zxidHex(seen)}`);
  }
  const problem = effectProblem(operation, txn);
  if (problem !== undefined) told("a write has the requested effect", `${problem}: ${effectsText(txn)}`);
}

function effectProblem(operation: Operation, { effects, zxid }: Committed): string | undefined {
  const { kind, path, version, sequential, createdPath, stat, parts } = operation;
  const [effect] = effects;
  if (kind === "multi") return multiProblem(parts, effects);
  if (effects.length !== 1 || effect === undefined || effect.kind !== kind) return "had a different effect";
  const isRight = sequential ? isNumbered(effect.path, path) : effect.path === path;
  if (!isRight) return "was applied to a different path";
  if (effect.kind === "create" && effect.path !== createdPath) return `returned the path ${createdPath}`;
  if (effect.kind === "setData" && version !== -1 && effect.version !== version + 1)
    return "was applied to a different version";
  if (stat !== null && stat.mzxid !== zxid) return `returned the mzxid 0x${zxidHex(stat.mzxid)}`;
  return undefined;
}

function effectsText({ effects }: Committed): string {
  return effects.map(({ kind, path }) => `${kind} ${path}`).join(", ") || "nothing";
}

const SEQUENCE_DIGITS = 10;

function isNumbered(path: string, prefix: string): boolean {
  return (
    path.startsWith(prefix) &&
    /^\d+$/.test(path.slice(prefix.length)) &&
    path.length === prefix.length + SEQUENCE_DIGITS
  );
}

function multiProblem(parts: Operation["parts"], effects: readonly Effect[]): string | undefined {
  const wanted = parts.filter((part) => part.kind !== "check");
  if (effects.length !== wanted.length) return "was partially applied";
  for (const [at, part] of wanted.entries()) {
    const effect = effects[at] as Effect;
    if (effect.kind !== part.kind || effect.path !== part.path) return "had a different effect";
    if (effect.kind !== "delete" && effect.data !== part.data) return "wrote different data";
    if (effect.kind === "setData" && part.version !== -1 && effect.version !== part.version + 1) {
      return "was applied to a different version";
    }
  }
  return undefined;
}

function checkUnacknowledged(operation: Operation, { zxid }: Committed, committedHistory: Truth): void {
  if (operation.outcome !== "refused" && operation.outcome !== "unsent") return;
  const why = operation.outcome === "refused" ? errorName(operation.code) : "never sent";
  const what = `${describeOperation(operation)} was ${why}, but it is committed as 0x${zxidHex(zxid)}`;
  committedHistory.report(violation("rejected writes are not applied", what, operation.path, operation.session.name));
}

/** Checks that a session's writes are applied in the order in which it sent them. */
function checkOrder(operations: readonly Operation[], placement: Placement, committedHistory: Truth): void {
  let last: Zxid = 0;
  for (const operation of operations) {
    const txn = placement.get(operation);
    if (txn === undefined) continue;
    // If two deletes have an unknown outcome, there is no way to know which one was applied.
    if (operation.kind === "delete" && operation.outcome !== "ok") continue;
    if (txn.zxid <= last) {
      const what = `${describeOperation(operation)} is 0x${zxidHex(txn.zxid)}, after 0x${zxidHex(last)} of an earlier call`;
      committedHistory.report(
        violation("writes of a session keep their order", what, operation.path, operation.session.name),
      );
    }
    last = Math.max(last, txn.zxid);
  }
}

/** Checks that every committed change was requested by a client and applied only once. */
function checkPhantoms(history: History, placement: Placement, committedHistory: Truth): void {
  const placed = new Set(placement.values());
  const ids = new Set(history.sessions.map((session) => session.id));
  if (placed.size !== placement.size) {
    committedHistory.report(violation("a write is applied once", "two calls map to the same transaction"));
  }
  for (const txn of committedHistory.history) {
    if (txn.type === OpCode.deleteContainer || placed.has(txn) || isOfSafeWrites(txn)) continue;
    if (txn.effects.every(({ path }) => path.startsWith(DOUBLE_PREFIX))) continue;
    const who = ids.has(txn.sessionId)
      ? "but its session never requested it, or it was applied twice"
      : "but belongs to no known session";
    const what = `0x${zxidHex(txn.zxid)} is committed, ${who}: ${effectsText(txn)}`;
    committedHistory.report(violation("a write is applied once", what, hex(txn.sessionId)));
  }
}
