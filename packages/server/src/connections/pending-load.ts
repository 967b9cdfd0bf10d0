/** The load that a connection has queued since it last had no pending request. @see Backlog */
export class PendingLoad {
  /**
   * The memory used by unanswered requests. It is decreased as each request is answered, so `clear` does not reset it.
   */
  memoryBytes = 0;
  /** The memory that is reserved for the replies of large reads. */
  replyBytes = 0;
  #largestWriteBytes = 0;
  #weight = 0;

  get largestWriteBytes(): number {
    return this.#largestWriteBytes;
  }

  recordWrite(bytes: number): void {
    if (bytes > this.#largestWriteBytes) this.#largestWriteBytes = bytes;
  }

  /**
   * Adds a request's weight (its cost, as computed by `Backlog`) and returns true. Returns false, without adding it, if
   * the total would exceed the limit.
   */
  add(weight: number, limit: number): boolean {
    if (this.#weight + weight > limit) return false;
    this.#weight += weight;
    return true;
  }

  /** Resets the load when no request is pending. */
  clear(): void {
    this.#largestWriteBytes = 0;
    this.#weight = 0;
  }
}
