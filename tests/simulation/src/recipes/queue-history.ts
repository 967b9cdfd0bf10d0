/**
 * Follows the values of a queue workload through the committed history. A value such as "<plain:c2-1093>" is unique,
 * and can be found in the data of its entry or dead letter in every format.
 */
import { zxidHex } from "@vivarium/core/protocol";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import type { CommittedTxn } from "../checkers/committed-txn.ts";
import type { Model, ModelNode } from "../checkers/model.ts";
import { violation } from "../checkers/violation.ts";
import { checkOutcomes } from "./outcomes.ts";

export const MAX_ATTEMPTS = 3;

const isDeadLetter = (path: string): boolean => /\/dead-\d+$/.test(path);

/** Returns the value in a node, if the node is an entry or a dead letter of the queue at `queuePath`. */
function valueIn(queuePath: string, path: string, data: string): string | undefined {
  if (!path.startsWith(`${queuePath}/`) && !path.startsWith(`${queuePath}-dead/`)) return undefined;
  return /<\w+:c\d+-\d+>/.exec(data)?.[0];
}

export interface QueueEntry {
  readonly value: string;
  /** Whether the entry was created for another attempt, with a due time. */
  readonly isRetry: boolean;
  readonly node: ModelNode;
}

/** Returns the entries that the queue has now, without the dead letters. */
export function entriesOf({ nodes }: Model, queuePath: string): QueueEntry[] {
  return [...nodes].flatMap(([path, node]) => {
    const value = valueIn(queuePath, path, node.data);
    return value === undefined || isDeadLetter(path) ? [] : [{ value, isRetry: path.includes("retry-"), node }];
  });
}

/** The state of one queue, advanced one transaction at a time. */
class QueueReplay {
  /** Every value that has been in the queue, with the number of writes to its entries. Each take is one write. */
  readonly takesByValue = new Map<string, number>();
  readonly #valuesByPath = new Map<string, string>();
  readonly #finished = new Set<string>();
  readonly #path: string;
  readonly #results: ReadonlySet<string>;
  readonly #fail: (rule: string, message: string) => void;

  constructor(path: string, results: ReadonlySet<string>, fail: (rule: string, message: string) => void) {
    this.#path = path;
    this.#results = results;
    this.#fail = fail;
  }

  apply({ zxid, effects }: CommittedTxn): void {
    const at = `0x${zxidHex(zxid)}`;
    const moved = new Set<string>();
    const completed = new Set<string>();
    for (const effect of effects) {
      const { path } = effect;
      if (effect.kind === "setData" && path === `${this.#path}-done`) completed.add(effect.data);
      const value = effect.kind === "create" ? valueIn(this.#path, path, effect.data) : this.#valuesByPath.get(path);
      if (value === undefined) continue;
      const takes = (this.takesByValue.get(value) ?? 0) + (effect.kind === "setData" ? 1 : 0);
      this.takesByValue.set(value, takes);
      moved.add(value);
      if (effect.kind === "delete") this.#valuesByPath.delete(path);
      else this.#valuesByPath.set(path, value);
      if (effect.kind === "create" && isDeadLetter(path) && takes < MAX_ATTEMPTS)
        this.#fail("an item gets all its attempts", `${at} makes ${value} a dead letter after ${takes} attempts`);
    }
    for (const value of new Set([...moved, ...completed])) this.#checkValue(value, at, completed.has(value));
  }

  #checkValue(value: string, at: string, isCompleted: boolean): void {
    const copies = [...this.#valuesByPath.values()].filter((other) => other === value).length;
    if (this.#finished.has(value)) this.#fail("no item is processed twice", `${at} has ${value} after its completion`);
    if (copies > (isCompleted ? 0 : 1)) this.#fail("no item is enqueued twice", `${at} leaves ${copies} of ${value}`);
    if (copies > 0) return;
    this.#finished.add(value);
    if (!isCompleted && !this.#results.has(`handled ${value}`))
      this.#fail("a queue loses no item", `${at} removes ${value}, which was not processed`);
  }
}

/**
 * Checks that after every transaction each value is in exactly one node, until it has been processed. A consumer shows
 * that either by writing the value to `<path>-done` as it completes the item, or by recording "handled <value>".
 */
export function checkQueueHistory(
  committedHistory: CommittedHistory,
  results: ReadonlySet<string>,
  path: string,
): void {
  const replay = new QueueReplay(path, results, (rule, message) =>
    committedHistory.report(violation(rule, message, path)),
  );
  for (const txn of committedHistory.transactions) replay.apply(txn);
  checkOutcomes(committedHistory, results, { path, applied: new Set(replay.takesByValue.keys()) });
}
