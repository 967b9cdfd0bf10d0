/** Generates session IDs. The high bits hold the server ID and its start time, and the low bits are a counter. */
export class SessionIds {
  #next: bigint;
  readonly #isTaken: (id: bigint) => boolean;

  /**
   * @param options.first the result of `firstSessionId`
   * @param options.isTaken whether an ID is in use, for example after a restart within the same millisecond
   */
  constructor({ first, isTaken }: { first: bigint; isTaken: (id: bigint) => boolean }) {
    this.#next = first;
    this.#isTaken = isTaken;
  }

  next(): bigint {
    while (this.#isTaken(this.#next)) this.#next++;
    return this.#next++;
  }
}
