interface Wait {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Counts what the clients of the `crowd` suite experience during one incident. */
export class CrowdTally {
  /** Lost connections to members that the benchmark had not stopped. */
  disconnections = 0;
  /** Those of `disconnections` that were open before the latest stop, so that their clients had not come from that member. */
  bystanders = 0;
  expiredSessions = 0;
  #longestPauseMs = 0;
  #longestGeneratorWaitMs = 0;
  readonly #startMs: number;
  readonly #stopped = new Set<number>();
  #lastStopMs = Number.POSITIVE_INFINITY;

  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  /** Marks a member as stopped on purpose. */
  setStopped(member: number, nowMs: number): void {
    this.#stopped.add(member);
    this.#lastStopMs = nowMs;
  }

  setServing(member: number): void {
    this.#stopped.delete(member);
  }

  addDisconnection({ member, openedMs }: { member: number; openedMs: number }): void {
    if (this.#stopped.has(member)) return;
    this.disconnections++;
    if (openedMs < this.#lastStopMs) this.bystanders++;
  }

  /** Adds the time for which a client waited for a write. */
  addPause(wait: Wait): void {
    this.#longestPauseMs = Math.max(this.#longestPauseMs, this.#durationMs(wait));
  }

  /** Adds the time for which a client waited for the load generator to start its connection attempt. */
  addGeneratorWait(wait: Wait): void {
    this.#longestGeneratorWaitMs = Math.max(this.#longestGeneratorWaitMs, this.#durationMs(wait));
  }

  /** The part before the incident does not count. */
  #durationMs({ fromMs, toMs }: Wait): number {
    return toMs - Math.max(fromMs, this.#startMs);
  }

  get longestGeneratorWaitMs(): number {
    return this.#longestGeneratorWaitMs;
  }

  get longestPauseMs(): number {
    return this.#longestPauseMs;
  }
}
