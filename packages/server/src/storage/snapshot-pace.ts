import { internalSizes } from "@vivarium/core/base";
import type { Clock } from "@vivarium/core/runtime";

/** The longest time for which an urgent snapshot keeps the event loop. */
const MAX_WORK_MS = 50;
/** The end of a write is noticed only in a later turn, so an urgent snapshot needs writes that hold a turn's work. */
const URGENT_WRITE_FACTOR = 8;

/**
 * Decides when a snapshot lets other work run. Usually that is after each slice. An urgent snapshot first works for as long
 * as it has last waited, so that the clients that keep trying to connect cannot prolong the outage that it would end.
 */
export class SnapshotPace {
  readonly #clock: Pick<Clock, "defer" | "monotonicMs">;
  readonly #isUrgent: boolean;
  #workEndMs = Number.NEGATIVE_INFINITY;

  constructor({ clock, isUrgent = false }: { clock: Pick<Clock, "defer" | "monotonicMs">; isUrgent?: boolean }) {
    this.#clock = clock;
    this.#isUrgent = isUrgent;
  }

  /** Whether the gathered slices are to be written now. Writes stay small if they can, because they show a slow disk's progress. */
  isWriteDue(gatheredBytes: number): boolean {
    const { snapshotWriteBytes } = internalSizes;
    if (gatheredBytes < snapshotWriteBytes) return false;
    return gatheredBytes >= URGENT_WRITE_FACTOR * snapshotWriteBytes || this.#clock.monotonicMs() >= this.#workEndMs;
  }

  /** Resolves when the next slice may be serialized. */
  async afterSlice(): Promise<void> {
    const clock = this.#clock;
    const startMs = clock.monotonicMs();
    if (startMs < this.#workEndMs) return;
    await new Promise<void>((resolve) => clock.defer(resolve));
    if (!this.#isUrgent) return;
    const nowMs = clock.monotonicMs();
    this.#workEndMs = nowMs + Math.min(nowMs - startMs, MAX_WORK_MS);
  }
}
