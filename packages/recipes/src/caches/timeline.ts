import type { NodeEvent, Stat } from "@vivarium/client";
import { parentOf } from "@vivarium/client/internal";

export interface ReadResult<T> {
  readonly data: T | undefined;
  readonly stat: Stat;
  /** The checksum of the raw data. */
  readonly checksum?: number;
  /** The error that explains why `data` is undefined. */
  readonly problem?: Error;
}

/** One watch event, together with the result of reading the changed node. */
export interface Step<T> {
  readonly type: NodeEvent["type"];
  readonly path: string;
  /** The zxid of the event, or null if the server sent none (before ZooKeeper 3.9). */
  readonly zxid: number | null;
  /** The node after this step: null if it had been deleted again, undefined if not known yet. */
  reading: ReadResult<T> | null | undefined;
  /** The result of a read that was sent after this step. It may include later steps. */
  laterReading?: ReadResult<T>;
  /** The number of steps pushed before this one. */
  readonly position: number;
}

/** The number of rounds of reads for which a step may wait for a consistent view. */
const MAX_ROUNDS = 4;
/** The least number of steps that are pushed between two compactions. */
const COMPACTION_STEPS = 10_000;

/**
 * Combines watch events and read results into consistent views. An event names the changed node but not its data, and a
 * read returns the data but may arrive after further changes.
 *
 * ```text
 * events    created /a   dataChanged /b   deleted /c   dataChanged /b
 * reads     ✓ mzxid      ?                -            ✓ mzxid
 * view?     yes          no               no           yes: all data up to here is known
 * ```
 *
 * A read result is attached to the event whose zxid equals its mzxid. Under steady writes there may be no point at
 * which all data is known. `takeInconsistent` then bounds the staleness, and `compact` bounds the memory.
 *
 * The timeline performs no I/O. It relies on ZooKeeper's ordering guarantee: the events of a transaction arrive before
 * any response that reflects the transaction.
 */
export class Timeline<T> {
  #steps: Step<T>[] = [];
  readonly #byPath = new Map<string, Step<T>[]>();
  /**
   * The number of steps that the next consistent view must include. Before that point, the nodes were read at different
   * times (by the initial load or for an inconsistent view), or steps have been dropped by `compact`.
   */
  #floor = 0;
  #pushed = 0;
  /** The value of `pushed` at the start of each of the last rounds, oldest first. */
  readonly #roundStarts: number[] = [];
  /** The value of `pushed` at which the steps of the current round are due for compaction. */
  #compactAt = COMPACTION_STEPS;

  /** The number of pending steps. */
  get length(): number {
    return this.#steps.length;
  }

  /** The total number of steps pushed. */
  get pushed(): number {
    return this.#pushed;
  }

  /** Whether a step has waited too long for a consistent view. */
  get isOverdue(): boolean {
    return this.hasStepsBefore(this.#roundStarts.at(-MAX_ROUNDS) ?? 0);
  }

  get needsCompaction(): boolean {
    return this.#pushed >= this.#compactAt;
  }

  /** Whether the view lacks one of the first `position` events. */
  hasStepsBefore(position: number): boolean {
    return (this.#steps[0]?.position ?? position) < position;
  }

  hasStepsFor(path: string): boolean {
    return this.#byPath.has(path);
  }

  /** Starts a round, which must read all `pathsToRead`. Returns the `pushedAtRequest` of its requests. */
  startRound(): number {
    this.#compactAt = this.#pushed + COMPACTION_STEPS;
    this.#roundStarts.push(this.#pushed);
    if (this.#roundStarts.length > MAX_ROUNDS) this.#roundStarts.shift();
    return this.#pushed;
  }

  push({ type, path, zxid }: NodeEvent): void {
    this.#append({ type, path, zxid, reading: undefined, position: this.#pushed++ });
  }

  #append(step: Step<T>): void {
    const { path } = step;
    this.#steps.push(step);
    const pathSteps = this.#byPath.get(path);
    if (pathSteps === undefined) this.#byPath.set(path, [step]);
    else pathSteps.push(step);
  }

  /**
   * Marks the end of the initial load. The steps so far must be applied even if the load already reflects them, because
   * applying a deletion also removes the descendants that the load read later.
   */
  begin(): void {
    this.#floor = this.#steps.length;
  }

  /** The paths that need to be read. */
  get pathsToRead(): string[] {
    const paths: string[] = [];
    for (const [path, steps] of this.#byPath) {
      const last = steps.at(-1);
      if (last !== undefined && !isKnown(last)) paths.push(path);
    }
    return paths;
  }

  /**
   * Records the result of a read that was sent when `pushed` was `pushedAtRequest`. Null means that the node did not
   * exist.
   *
   * If no event matches its mzxid, the result is attached to the last event before the request. It may be newer than
   * that event, but then another event follows.
   */
  recordRead(path: string, reading: ReadResult<T> | null, pushedAtRequest: number): void {
    const steps = this.#byPath.get(path) ?? [];
    const exact = steps.findLast(({ zxid }) => zxid !== null && zxid === reading?.stat.mzxid);
    const before = steps.findLast(({ position }) => position < pushedAtRequest);
    const isDeletedLater =
      reading === null && steps.some(({ type, position }) => type === "deleted" && position >= pushedAtRequest);
    const step = exact ?? (isDeletedLater ? undefined : before);
    if (step !== undefined) step.reading = reading;
    if (before !== undefined && reading !== null) before.laterReading = reading;
  }

  /**
   * Removes and returns the steps up to the latest consistent view, or returns null if there is none yet. The caller
   * must apply them together.
   * @param pushedAtRequest The value of `pushed` when the last completed request was sent. The transactions of those steps are
   *   complete.
   */
  take(pushedAtRequest: number): Step<T>[] | null {
    const unreadPaths = new Set<string>();
    let end = this.#floor === 0 ? 0 : -1;
    for (const [index, step] of this.#steps.entries()) {
      if (isKnown(step)) unreadPaths.delete(step.path);
      else unreadPaths.add(step.path);
      if (unreadPaths.size === 0 && index + 1 >= this.#floor && this.#isBoundary(index, pushedAtRequest))
        end = index + 1;
    }
    if (end === -1) return null;
    this.#floor = 0;
    const completedSteps = this.#steps.slice(0, end);
    if (end > 0) this.#replaceSteps(this.#steps.slice(end));
    return completedSteps;
  }

  /**
   * Removes and returns all steps from before the round that has just completed, with data that may be newer than they
   * are. Each node that is wrong as a result has a later step, which corrects it.
   */
  takeInconsistent(pushedAtRequest: number): Step<T>[] {
    const steps = this.#steps.filter(({ position }) => position < pushedAtRequest);
    this.#replaceSteps(this.#steps.slice(steps.length));
    this.#floor = this.length;
    /** The nodes that were deleted before they could be read, and their descendants. Their deletions are pending. */
    const vanished = new Set<string>();
    for (const [path, last] of new Map(steps.map((step) => [step.path, step]))) {
      if (!isKnown(last)) last.reading = last.laterReading;
      if (!isKnown(last)) vanished.add(path);
    }
    for (const { path } of steps) if (vanished.has(parentOf(path))) vanished.add(path);
    return steps.filter(({ type, path }) => type === "deleted" || !vanished.has(path));
  }

  /**
   * Reduces the steps since the start of the round to their net effect. A path keeps at most its first deletion, its
   * last creation and its last update. A node that was created and deleted unseen keeps nothing.
   * @param mayBeCached Whether the copy to which the steps will be applied may contain a node.
   */
  compact(mayBeCached: (path: string) => boolean): void {
    const roundStart = this.#roundStarts.at(-1) ?? 0;
    // The last step gives the next view its zxid.
    const kept = new Set([this.#steps.at(-1)]);
    for (const [path, pathSteps] of this.#byPath) {
      const steps = pathSteps.filter(({ position }) => position >= roundStart);
      if (steps.length < pathSteps.length || mayBeCached(path)) kept.add(steps.find(({ type }) => type === "deleted"));
      const sinceDeletion = steps.slice(steps.findLastIndex(({ type }) => type === "deleted") + 1);
      kept.add(sinceDeletion.find(({ type }) => type === "created"));
      kept.add(sinceDeletion.at(-1));
    }
    this.#replaceSteps(this.#steps.filter((step) => step.position < roundStart || kept.has(step)));
    this.#floor = this.#steps.length;
    this.#compactAt = this.#pushed + Math.max(COMPACTION_STEPS, this.length);
  }

  #replaceSteps(steps: readonly Step<T>[]): void {
    this.#steps = [];
    this.#byPath.clear();
    for (const step of steps) this.#append(step);
  }

  #isBoundary(index: number, pushedAtRequest: number): boolean {
    const { zxid = null, position = 0 } = this.#steps[index] ?? {};
    const next = this.#steps[index + 1];
    if (next === undefined) return position < pushedAtRequest;
    return zxid !== null && next.zxid !== null && next.zxid !== zxid;
  }
}

function isKnown<T>({ type, reading }: Step<T>): boolean {
  return type === "deleted" || reading !== undefined;
}
