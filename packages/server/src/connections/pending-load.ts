/** What a connection has asked for since it last had nothing pending. @see Backlog */
export class PendingLoad {
  /** Its next request is not taken up before nothing is pending. */
  isAwaited = false;
  /** The memory of the requests that are not yet answered. Each request subtracts its own, so `clear` leaves it. */
  memoryBytes = 0;
  #largestWriteBytes = 0;
  #weight = 0;

  get largestWriteBytes(): number {
    return this.#largestWriteBytes;
  }

  wrote(bytes: number): void {
    if (bytes > this.#largestWriteBytes) this.#largestWriteBytes = bytes;
  }

  /** False: it would be more than the limit, and stays as it is. */
  add(weight: number, limit: number): boolean {
    if (this.#weight + weight > limit) return false;
    this.#weight += weight;
    return true;
  }

  /** Nothing is pending. Returns whether the next request has waited for that. */
  clear(): boolean {
    const { isAwaited } = this;
    this.isAwaited = false;
    this.#largestWriteBytes = 0;
    this.#weight = 0;
    return isAwaited;
  }
}
