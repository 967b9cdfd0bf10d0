/** When the queue becomes empty, a backing array longer than this is released. */
const MAX_IDLE_CAPACITY = 64;
/** The backing array is compacted only when more than this many slots before the head are unused. */
const COMPACTION_THRESHOLD = 1024;

/** A first-in first-out queue with amortized O(1) `push` and `shift`. It keeps no reference to removed items. */
export class Fifo<T> {
  /** The queued items are items[#head, #tail). The other slots are unused. */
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

  /** Returns the item at `index`, counting from the head. */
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
    else if (this.#head > COMPACTION_THRESHOLD && this.#head * 2 > this.#tail) this.#replaceItems(this.toArray());
    return item;
  }

  #rewind(): void {
    this.#head = 0;
    this.#tail = 0;
    if (this.#items.length > MAX_IDLE_CAPACITY) this.#items = [];
  }

  #replaceItems(items: T[]): void {
    this.#items = items;
    this.#head = 0;
    this.#tail = items.length;
  }

  /** Returns a copy of the items, oldest first. */
  toArray(): T[] {
    return this.#items.slice(this.#head, this.#tail) as T[];
  }

  *[Symbol.iterator](): Iterator<T> {
    for (let index = 0; index < this.length; index++) yield this.at(index) as T;
  }

  clear(): void {
    this.#replaceItems([]);
  }

  /** Removes and returns all items, oldest first. */
  takeAll(): T[] {
    const items = this.toArray();
    this.clear();
    return items;
  }

  /** Inserts `items` at the head, preserving their order. Takes O(length) time. */
  unshiftAll(items: readonly T[]): void {
    if (items.length > 0) this.#replaceItems(items.concat(this.toArray()));
  }
}
