import type { NodeEvent, Stat } from "@vivarium/client";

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
  /** The number of steps pushed before this one. */
  readonly position: number;
}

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
 * A read result is attached to the event whose zxid equals its mzxid. Thus a node that is written faster than it can be
 * read does not block updates of other nodes.
 *
 * The timeline performs no I/O. It relies on ZooKeeper's ordering guarantee: the events of a transaction arrive before
 * any response that reflects the transaction.
 */
export class Timeline<T> {
  #steps: Step<T>[] = [];
  readonly #byPath = new Map<string, Step<T>[]>();
  /**
   * The number of steps that the first view must include. An earlier view would be inconsistent, because the initial
   * load read the nodes at different times.
   */
  #floor = 0;
  #pushed = 0;

  /** The number of pending steps. */
  get length(): number {
    return this.#steps.length;
  }

  /** The total number of steps pushed. Record it when sending a request, and pass it to `recordRead` and `take`. */
  get pushed(): number {
    return this.#pushed;
  }

  push({ type, path, zxid }: NodeEvent): void {
    const step: Step<T> = { type, path, zxid, reading: undefined, position: this.#pushed++ };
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
    this.#steps = this.#steps.slice(end);
    // A replay can queue very many steps for one path, so remove them in one pass.
    const lastPosition = completedSteps.at(-1)?.position ?? -1;
    for (const path of new Set(completedSteps.map((step) => step.path))) {
      const remaining = this.#byPath.get(path)?.filter(({ position }) => position > lastPosition) ?? [];
      if (remaining.length === 0) this.#byPath.delete(path);
      else this.#byPath.set(path, remaining);
    }
    return completedSteps;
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
