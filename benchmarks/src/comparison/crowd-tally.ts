/** Counts what the clients of the `crowd` suite experience during one incident. */
export class CrowdTally {
  /** Lost connections to members that the benchmark had not stopped. */
  disconnections = 0;
  expiredSessions = 0;
  #longestPauseMs = 0;
  readonly #startMs: number;
  readonly #stopped = new Set<number>();

  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  /** Marks a member as stopped on purpose, or as serving again. */
  setStopped(member: number, isStopped: boolean): void {
    if (isStopped) this.#stopped.add(member);
    else this.#stopped.delete(member);
  }

  addDisconnection(member: number): void {
    if (!this.#stopped.has(member)) this.disconnections++;
  }

  /** Adds the time for which a client waited for a write. The part before the incident does not count. */
  addPause({ fromMs, toMs }: { fromMs: number; toMs: number }): void {
    this.#longestPauseMs = Math.max(this.#longestPauseMs, toMs - Math.max(fromMs, this.#startMs));
  }

  get longestPauseMs(): number {
    return this.#longestPauseMs;
  }
}
