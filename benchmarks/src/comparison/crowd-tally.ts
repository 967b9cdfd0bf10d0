/** Counts what the clients of the `crowd` suite experience during one incident. */
export class CrowdTally {
  /** Lost connections to members that the benchmark had not stopped. */
  disconnections = 0;
  /** Those of `disconnections` that were open before the latest stop, so that their clients had not come from that member. */
  bystanders = 0;
  expiredSessions = 0;
  #longestPauseMs = 0;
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

  /** Adds the time for which a client waited for a write. The part before the incident does not count. */
  addPause({ fromMs, toMs }: { fromMs: number; toMs: number }): void {
    this.#longestPauseMs = Math.max(this.#longestPauseMs, toMs - Math.max(fromMs, this.#startMs));
  }

  get longestPauseMs(): number {
    return this.#longestPauseMs;
  }
}
