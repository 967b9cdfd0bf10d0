/**
 * From events, which say what has changed but not to what, and from readings, which say what is now but not since when, to views
 * that each were the tree at one moment.
 *
 *   events    created /a   dataChanged /b   deleted /c   dataChanged /b
 *   readings     ✓ mzxid         ?              -             ✓ mzxid
 *   views     ▲ yes         no              no           ▲ yes: everything up to here is known
 *
 * A reading belongs to the event whose zxid is its mzxid: so states are put where they were, though they are read later, and a
 * node that is written faster than it can be read does not keep the others from being seen.
 *
 * A machine without I/O. It relies on the server's order: the events of a transaction come before any answer that shows it.
 */
import type { NodeEvent, Stat } from "@vivarium/client";

export interface Reading<T> {
  readonly data: T | undefined;
  readonly stat: Stat;
  /** Why there is no data. */
  readonly problem?: Error;
}

export interface Step<T> {
  readonly type: NodeEvent["type"];
  readonly path: string;
  /** Null: the server did not say (before 3.9). */
  readonly zxid: number | null;
  /** Null: the node was gone again. Undefined: what it was then is not known (yet). */
  reading: Reading<T> | null | undefined;
  /** What was read before the events were looked at shows it already. */
  isOld: boolean;
  /** How many came before it. */
  readonly place: number;
}

export class Timeline<T> {
  #steps: Step<T>[] = [];
  readonly #byPath = new Map<string, Step<T>[]>();
  /** Before this step nothing was the tree at any moment: the nodes were being read one after the other. */
  #floor = 0;
  #pushed = 0;

  /** Steps that wait to be taken. */
  get length(): number {
    return this.#steps.length;
  }

  /** How many steps there have ever been: what `answer` and `take` want to know of the time when something was asked. */
  get pushed(): number {
    return this.#pushed;
  }

  push({ type, path, zxid }: NodeEvent): void {
    const step: Step<T> = { type, path, zxid, reading: undefined, isOld: false, place: this.#pushed++ };
    this.#steps.push(step);
    const others = this.#byPath.get(path);
    if (others === undefined) this.#byPath.set(path, [step]);
    else others.push(step);
  }

  /** All nodes have been read while events came in: `czxid` and `mzxid` tell what was found, 0 for a node that was not there. */
  begin(found: { czxid(path: string): number; mzxid(path: string): number }): void {
    this.#floor = this.#steps.length;
    for (const step of this.#steps) {
      const { type, path, zxid } = step;
      if (zxid !== null) step.isOld = zxid <= (type === "deleted" ? found.czxid(path) : found.mzxid(path));
    }
  }

  /** The nodes to be read now. */
  get wanted(): string[] {
    const paths: string[] = [];
    for (const [path, steps] of this.#byPath) {
      const last = steps.at(-1);
      if (last !== undefined && !isKnown(last)) paths.push(path);
    }
    return paths;
  }

  /**
   * What was read when there had been `asked` steps; null: there was no such node.
   * Without a zxid to go by it belongs to the last event before the question: it may be newer, but then another event follows.
   */
  answer(path: string, reading: Reading<T> | null, asked: number): void {
    const steps = this.#byPath.get(path) ?? [];
    const exact = steps.findLast(({ zxid }) => zxid !== null && zxid === reading?.stat.mzxid);
    const before = steps.findLast(({ place }) => place < asked);
    const isToldLater = reading === null && steps.some(({ type, place }) => type === "deleted" && place >= asked);
    const step = exact ?? (isToldLater ? undefined : before);
    if (step !== undefined) step.reading = reading;
  }

  /**
   * The steps to the last view that is known, to be applied together; null if there is none yet. When the last request that was
   * answered was sent, there had been `asked` steps: their transactions are complete.
   */
  take(asked: number): Step<T>[] | null {
    const open = new Set<string>();
    let end = this.#floor === 0 ? 0 : -1;
    for (const [index, step] of this.#steps.entries()) {
      if (isKnown(step)) open.delete(step.path);
      else open.add(step.path);
      if (open.size === 0 && index + 1 >= this.#floor && this.#isBoundary(index, asked)) end = index + 1;
    }
    if (end === -1) return null;
    this.#floor = 0;
    const taken = this.#steps.slice(0, end);
    this.#steps = this.#steps.slice(end);
    for (const { path } of taken) {
      const steps = this.#byPath.get(path);
      steps?.shift();
      if (steps?.length === 0) this.#byPath.delete(path);
    }
    return taken;
  }

  #isBoundary(index: number, asked: number): boolean {
    const { zxid = null, place = 0 } = this.#steps[index] ?? {};
    const next = this.#steps[index + 1];
    if (next === undefined) return place < asked;
    return zxid !== null && next.zxid !== null && next.zxid !== zxid;
  }
}

function isKnown<T>({ type, reading, isOld }: Step<T>): boolean {
  return type === "deleted" || isOld || reading !== undefined;
}
