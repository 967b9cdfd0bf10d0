import { NoNodeError } from "@vivarium/client";
import { Deadline, REPORT_QUOTA, retry } from "@vivarium/client/internal";
import type { Journal } from "./journal.ts";
import { perClient } from "./per-client.ts";
import { SingleFlight } from "./single-flight.ts";

/** How often the offset is measured again, because clocks drift and leaders change. */
const REFRESH_INTERVAL_MS = 60_000;
/** A measurement with a longer round trip is inaccurate, so it is repeated, up to MAX_MEASUREMENTS in total. */
const MAX_ROUND_TRIP_MS = 500;
const MAX_MEASUREMENTS = 3;

/** The latest measurement, which all recipes on a client share. */
const measurementOf = perClient(() => ({ offsetMs: 0, atMs: Number.NEGATIVE_INFINITY }));

/**
 * Estimates the time on the leader's clock, so that recipes are immune to clock skew between clients. It reads the
 * mtime of a write to one of the journal's markers, and extrapolates with the local monotonic clock. It is accurate to
 * about one round trip.
 */
export class ServerClock {
  readonly #journal: Journal;
  readonly #measuring = new SingleFlight((signal) => this.#measure(signal));

  constructor(journal: Journal) {
    this.#journal = journal;
  }

  /**
   * Returns the time in milliseconds since the Unix epoch.
   * @throws AbortError, RequestTimeoutError, SessionExpiredError, NoAuthError, MissingChrootError
   */
  async nowMs(deadline?: Deadline): Promise<number> {
    const offsetMs = await this.offsetMs(deadline);
    return Math.round(this.#journal.source.zk.environment.clock.monotonicMs() + offsetMs);
  }

  /**
   * Returns the leader's time minus the local monotonic time.
   * @throws The same errors as `nowMs`.
   */
  async offsetMs(deadline = this.#deadline(undefined)): Promise<number> {
    const { zk } = this.#journal.source;
    const measurement = measurementOf(zk);
    deadline.check();
    if (zk.environment.clock.monotonicMs() - measurement.atMs > REFRESH_INTERVAL_MS) {
      await this.#measuring.get(deadline);
    }
    return measurement.offsetMs;
  }

  #deadline(signal: AbortSignal | undefined): Deadline {
    const { zk, path } = this.#journal.source;
    return new Deadline(zk, { signal }, { op: "read the server clock", path });
  }

  async #measure(signal: AbortSignal): Promise<void> {
    const { zk } = this.#journal.source;
    const deadline = this.#deadline(signal);
    for (let count = 1; ; count++) {
      const isLast = count === MAX_MEASUREMENTS;
      try {
        const options = { deadline, ...REPORT_QUOTA, onUnknownOutcome: "ignore" } as const;
        const { roundTripMs, ...measurement } = await retry(zk, () => this.#measureOnce(deadline), options);
        if (roundTripMs > MAX_ROUND_TRIP_MS && !isLast) continue;
        Object.assign(measurementOf(zk), measurement);
        return;
      } catch (error) {
        const isMarkerGone = error instanceof NoNodeError && error.op === "setData";
        if (!isMarkerGone || isLast) throw error;
      }
    }
  }

  async #measureOnce(deadline: Deadline): Promise<{ offsetMs: number; atMs: number; roundTripMs: number }> {
    const { clock } = this.#journal.source.zk.environment;
    await deadline.untilConnected();
    const attempt = this.#journal.begin(deadline);
    try {
      await attempt.ready;
      const sentMs = clock.monotonicMs();
      const { mtime } = await attempt.touchMarker();
      const atMs = clock.monotonicMs();
      return { offsetMs: mtime - (sentMs + atMs) / 2, atMs, roundTripMs: atMs - sentMs };
    } finally {
      attempt.end();
    }
  }
}
