/** Retries and deletes the dead letters of a queue. */
import { formatCount } from "../components/format.ts";
import { showCount, type Task } from "../components/task.ts";
import { childOf, endpointUrl, listNames, multi, nameOf } from "../gateway/nodes.ts";
import { paced } from "../gateway/paced.ts";
import { hasErrorCode, request, wasAborted, wasRefused } from "../gateway/request.ts";
import { deleteBatches } from "../node/subtree.ts";

const DEAD_LETTER_NAME = /^dead-\d{10}$/;

/** What can be done to all dead letters. */
export interface BulkAction {
  readonly verb: string;
  readonly doing: string;
  readonly did: string;
  /** Divides the paths into those that are sent together. */
  readonly batchesOf: (paths: readonly string[], task: Task) => Iterable<readonly string[]>;
  /** Applies the action to all of these dead letters, or to none. */
  readonly send: (queue: string, paths: readonly string[]) => Promise<void>;
}

/** Moves a dead letter back into its queue. */
export async function retryDeadLetter(queue: string, path: string): Promise<void> {
  await request("POST", endpointUrl("redrive", queue), { query: { name: nameOf(path) } });
}

export const RETRY: BulkAction = {
  verb: "Retry",
  doing: "Retrying",
  did: "Retried",
  // One at a time, so that the items keep their order.
  batchesOf: (paths) => paths.map((path) => [path]),
  send: (queue, [path = ""]) => retryDeadLetter(queue, path),
};

export const DELETE: BulkAction = {
  verb: "Delete",
  doing: "Deleting",
  did: "Deleted",
  batchesOf: deleteBatches,
  send: (_queue, paths) => multi(paths.map((path) => ({ op: "delete", path }))),
};

/** Returns the paths of the dead letters below `parent`, oldest first. */
export async function listDeadLetters(parent: string): Promise<string[]> {
  const { names } = await listNames(parent);
  return names
    .filter((name) => DEAD_LETTER_NAME.test(name))
    .sort()
    .map((name) => childOf(parent, name));
}

/**
 * Applies an action to a fixed list of dead letters, so it ends even if retried items die again. It skips an item that the
 * gateway refuses, and stops at any other failure.
 */
export class BulkRun {
  readonly #action: BulkAction;
  readonly #queue: string;
  readonly #total: number;
  /** The dead letters that still exist, as far as is known. */
  readonly #remaining: Set<string>;
  #doneCount = 0;

  constructor(action: BulkAction, queue: string, paths: readonly string[]) {
    this.#action = action;
    this.#queue = queue;
    this.#total = paths.length;
    this.#remaining = new Set(paths);
  }

  get remainingCount(): number {
    return this.#remaining.size;
  }

  /**
   * Processes the remaining dead letters, and returns a summary.
   * @throws Error with that summary, if any remain. A second call continues with them.
   */
  async run(task: Task): Promise<string> {
    const refusals: string[] = [];
    const failure = await this.#sendAll(task, refusals).catch((error: Error) => error);
    if (failure !== undefined && wasAborted(failure) && this.#remaining.size === this.#total) throw failure;
    const { did } = this.#action;
    const goneCount = this.#total - this.#remaining.size - this.#doneCount;
    const share = this.#doneCount < this.#total ? `${this.#doneCount.toLocaleString("en")} of ` : "";
    const lines = [`${did} ${share}${formatCount(this.#total, "item")}.`];
    if (goneCount > 0) lines.push(`${formatCount(goneCount, "item")} had already been retried or deleted.`);
    if (this.#remaining.size === 0) return lines.join(" ");
    if (refusals.length > 0) {
      lines.push(`${formatCount(refusals.length, "item")} could not be ${did.toLowerCase()}: ${refusals[0]}`);
    }
    if (failure !== undefined) {
      lines.push(wasAborted(failure) ? "Cancelled." : `${failure.message} The last request may have succeeded.`);
    }
    throw new Error(lines.join("\n"));
  }

  async #sendAll(task: Task, refusals: string[]): Promise<undefined> {
    for (const batch of this.#action.batchesOf([...this.#remaining], task)) await this.#send(batch, task, refusals);
  }

  async #send(batch: readonly string[], task: Task, refusals: string[]): Promise<void> {
    task.signal.throwIfAborted();
    const done = this.#total - this.#remaining.size + refusals.length;
    showCount(task, this.#action.doing, { done, total: this.#total });
    try {
      await paced(() => this.#action.send(this.#queue, batch), task);
      this.#doneCount += batch.length;
      for (const path of batch) this.#remaining.delete(path);
    } catch (error) {
      if (!wasRefused(error)) throw error;
      if (batch.length > 1) {
        const half = Math.ceil(batch.length / 2);
        await this.#send(batch.slice(0, half), task, refusals);
        await this.#send(batch.slice(half), task, refusals);
      } else if (hasErrorCode(error, "NONODE")) {
        for (const path of batch) this.#remaining.delete(path);
      } else {
        refusals.push((error as Error).message);
      }
    }
  }
}
