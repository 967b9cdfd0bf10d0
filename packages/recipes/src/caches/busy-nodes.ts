/** The number of rounds for which a changed node is expected to change again. */
const BUSY_ROUNDS = 10;
/** The most that a cache reads in one round for the sake of consistency. It takes 26 ms at 20 Mbit/s. */
const MAX_BYTES = 64 * 1024;
/** The approximate size of the headers and the Stat of one read. */
const OVERHEAD_BYTES = 100;

/**
 * Remembers the nodes that changed in the last rounds of reads, and their sizes.
 *
 * Reading only the nodes that have changed gives no consistent view if others change while the request is in flight.
 * Those are usually the ones that changed recently, so the cache reads them all in one multiRead.
 */
export class BusyNodes {
  readonly #nodes = new Map<string, { changedInRound: number; dataBytes: number }>();
  #round = 0;

  /**
   * Starts a round, and returns the paths to read in one multiRead. A node is included only after it has been read by
   * itself, so that the size of the response can be estimated.
   */
  startRound(changedPaths: readonly string[]): string[] {
    this.#round++;
    for (const [path, { changedInRound }] of this.#nodes) {
      if (this.#round - changedInRound > BUSY_ROUNDS) this.#nodes.delete(path);
    }
    const busyPaths = [...this.#nodes.keys()];
    for (const path of changedPaths) {
      this.#nodes.set(path, { changedInRound: this.#round, dataBytes: this.#dataBytesOf(path) });
    }
    return busyPaths.length > 1 && this.isCheapToRead(busyPaths) ? busyPaths : [];
  }

  recordSize(path: string, dataBytes: number): void {
    const node = this.#nodes.get(path);
    if (node !== undefined) node.dataBytes = dataBytes;
  }

  /** Two nodes count as cheap at any size, because a `Configuration` needs a consistent view of its two. */
  isCheapToRead(paths: readonly string[]): boolean {
    const bytes = paths.reduce((sum, path) => sum + OVERHEAD_BYTES + path.length + this.#dataBytesOf(path), 0);
    return paths.length <= 2 || bytes <= MAX_BYTES;
  }

  #dataBytesOf(path: string): number {
    return this.#nodes.get(path)?.dataBytes ?? 0;
  }
}
