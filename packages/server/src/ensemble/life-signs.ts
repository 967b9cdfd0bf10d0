/** How often a server that is busy with one long step says that it lives: twice within a failure detector's default margin. */
export class LifeSigns {
  readonly #intervalMs: number;
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(tickTimeMs: number) {
    this.#intervalMs = tickTimeMs / 8;
  }

  /** Whether the next one is due; then it counts as given. */
  isDue(nowMs: number): boolean {
    if (nowMs - this.#lastMs < this.#intervalMs) return false;
    this.#lastMs = nowMs;
    return true;
  }
}
