/**
 * A first-in first-out queue whose ends cost the same however long it is, and whose slots let go of what has left.
 */

/** Memory for more items than this is given back when the queue is empty. */
const KEPT_ITEMS = 64;
/** So many free slots before the first item are not worth moving the others. */
const MOVED_FROM = 1024;

export class Fifo<T> {
  /** What is queued is items[#head, #tail); the slots around it are free. */
  #items: (T | undefined)[] = [];
  #head = 0;
  #tail = 0;

  get length(): number {
    return this.#tail - this.#head;
  }

  push(item: T): void {
    this.#items[this.#tail++] = item;
  }

  peek(): T | undefined {
    return this.at(0);
  }

  /** The item that is `index` places behind the first. */
  at(index: number): T | undefined {
    return this.#head + index < this.#tail ? this.#items[this.#head + index] : undefined;
  }

  last(): T | undefined {
    return this.#head === this.#tail ? undefined : this.#items[this.#tail - 1];
  }

  shift(): T | undefined {
    if (this.#head === this.#tail) return undefined;
    const item = this.#items[this.#head];
    this.#items[this.#head++] = undefined;
    if (this.#head === this.#tail) this.#rewind();
    else if (this.#head > MOVED_FROM && this.#head * 2 > this.#tail) this.#hold(this.toArray());
    return item;
  }

  #rewind(): void {
    this.#head = 0;
    this.#tail = 0;
    if (this.#items.length > KEPT_ITEMS) this.#items = [];
  }

  #hold(items: T[]): void {
    this.#items = items;
    this.#head = 0;
    this.#tail = items.length;
  }

  /** A copy, oldest first. */
  toArray(): T[] {
    return this.#items.slice(this.#head, this.#tail) as T[];
  }

  *[Symbol.iterator](): Iterator<T> {
    for (let index = 0; index < this.length; index++) yield this.at(index) as T;
  }

  clear(): void {
    this.#hold([]);
  }

  /** Takes all items out, oldest first. */
  drain(): T[] {
    const items = this.toArray();
    this.clear();
    return items;
  }

  /** Puts items before all others, in their order. Costs as much as the queue is long. */
  unshiftAll(items: readonly T[]): void {
    if (items.length > 0) this.#hold(items.concat(this.toArray()));
  }
}
