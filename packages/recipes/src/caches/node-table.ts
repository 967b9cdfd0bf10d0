import type { Stat } from "@vivarium/client";
import { parentOf, withJson } from "@vivarium/client/internal";
import { type Column, GROWTH, resized } from "./columns.ts";

/** A cached node, with the Stat fields that cannot change without a watch event. */
export interface CachedNode<T>
  extends Pick<Stat, "czxid" | "mzxid" | "ctime" | "mtime" | "version" | "ephemeralOwner"> {
  /** The path of the node. */
  readonly path: string;
  /**
   * The node's data. Undefined if the codec rejected it or the node is not readable; see {@link Cache.problems}. The
   * zxids of an unreadable node are -1.
   */
  readonly data: T | undefined;
}

/** The cached Stat fields: those that cannot change without a watch event. */
const NUMERIC_STAT_FIELDS = ["czxid", "mzxid", "ctime", "mtime", "version"] as const;
/** Each row has those fields, followed by the checksum of the raw data. */
const NUMBERS_PER_ROW = NUMERIC_STAT_FIELDS.length + 1;

const NONE = -1;
const INITIAL_ROWS = 16;

/**
 * Stores the nodes of a cache in columns of typed arrays. A node costs its path, its data and about 70 bytes, and has
 * no object until `get` creates one.
 */
export class NodeTable<T> {
  readonly #rows = new Map<string, number>();
  readonly #data: Column<T>;
  readonly #free: number[] = [];
  readonly #paths: string[] = [];
  /** The numbers of all rows, in row-major order. */
  #numbers = new Float64Array(INITIAL_ROWS * NUMBERS_PER_ROW);
  #owners = new BigInt64Array(INITIAL_ROWS);
  /** Four row numbers per row: parent, first child, next sibling and previous sibling. */
  #links = new Int32Array(INITIAL_ROWS * 4);

  constructor(data: Column<T>) {
    this.#data = data;
  }

  get size(): number {
    return this.#rows.size;
  }

  has(path: string): boolean {
    return this.#rows.has(path);
  }

  paths(): IterableIterator<string> {
    return this.#rows.keys();
  }

  get(path: string): CachedNode<T> | undefined {
    const row = this.#rows.get(path);
    if (row === undefined) return undefined;
    const [czxid = 0, mzxid = 0, ctime = 0, mtime = 0, version = 0] = this.#numbers.subarray(row * NUMBERS_PER_ROW);
    const ephemeralOwner = this.#owners[row] ?? 0n;
    return withJson({ path, data: this.#data.get(row), czxid, mzxid, ctime, mtime, version, ephemeralOwner });
  }

  /** Returns the czxid of a node, or 0 if the node is not cached. */
  czxid(path: string): number {
    return this.#number(path, 0);
  }

  /** Returns the mzxid of a node, or 0 if the node is not cached. */
  mzxid(path: string): number {
    return this.#number(path, 1);
  }

  /** Returns the checksum of a node's raw data, or 0 if the node is not cached. */
  checksum(path: string): number {
    return this.#number(path, 5);
  }

  #number(path: string, column: number): number {
    const row = this.#rows.get(path);
    return row === undefined ? 0 : (this.#numbers[row * NUMBERS_PER_ROW + column] ?? 0);
  }

  /** Yields the paths of the children in unspecified order. */
  *children(path: string): Generator<string, void, undefined> {
    const row = this.#rows.get(path);
    if (row === undefined) return;
    for (let child = this.#links[row * 4 + FIRST] as number; child !== NONE;) {
      yield this.#paths[child] as string;
      child = this.#links[child * 4 + NEXT] as number;
    }
  }

  /** Inserts or updates a node. If its parent is cached too, the parent must be inserted first. */
  set(path: string, data: T | undefined, stat: Stat, checksum = 0): void {
    let row = this.#rows.get(path);
    if (row === undefined) {
      row = this.#free.pop() ?? this.#paths.length;
      if (row === this.#owners.length) this.#resize(Math.ceil(row * GROWTH));
      this.#rows.set(path, row);
      this.#paths[row] = path;
      this.#link(row, path);
    }
    const at = row * NUMBERS_PER_ROW;
    const numbers = this.#numbers;
    numbers[at] = stat.czxid;
    numbers[at + 1] = stat.mzxid;
    numbers[at + 2] = stat.ctime;
    numbers[at + 3] = stat.mtime;
    numbers[at + 4] = stat.version;
    numbers[at + 5] = checksum;
    this.#owners[row] = stat.ephemeralOwner;
    this.#data.set(row, data);
  }

  /** Deletes a node and its descendants. Returns false if it does not exist. */
  delete(path: string): boolean {
    const row = this.#rows.get(path);
    if (row === undefined) return false;
    for (const child of [...this.children(path)]) this.delete(child);
    this.#unlink(row);
    this.#rows.delete(path);
    this.#paths[row] = "";
    this.#data.clear(row);
    this.#free.push(row);
    return true;
  }

  /** Releases spare capacity. Call it after the initial load. */
  shrinkToFit(): void {
    this.#resize(Math.max(INITIAL_ROWS, this.#paths.length));
    this.#data.shrinkToFit();
  }

  #resize(rows: number): void {
    this.#numbers = resized(this.#numbers, rows * NUMBERS_PER_ROW);
    this.#owners = resized(this.#owners, rows);
    this.#links = resized(this.#links, rows * 4);
  }

  #link(row: number, path: string): void {
    const links = this.#links;
    const parent = path === "/" ? NONE : (this.#rows.get(parentOf(path)) ?? NONE);
    const next = parent === NONE ? NONE : (links[parent * 4 + FIRST] as number);
    links.fill(NONE, row * 4, row * 4 + 4);
    links[row * 4] = parent;
    links[row * 4 + NEXT] = next;
    if (next !== NONE) links[next * 4 + PREVIOUS] = row;
    if (parent !== NONE) links[parent * 4 + FIRST] = row;
  }

  #unlink(row: number): void {
    const links = this.#links;
    const [parent = NONE, , next = NONE, previous = NONE] = links.subarray(row * 4, row * 4 + 4);
    if (next !== NONE) links[next * 4 + PREVIOUS] = previous;
    if (previous !== NONE) links[previous * 4 + NEXT] = next;
    else if (parent !== NONE) links[parent * 4 + FIRST] = next;
  }
}

/** Offsets within a row of #links. The parent is at offset 0. */
const FIRST = 1;
const NEXT = 2;
const PREVIOUS = 3;
