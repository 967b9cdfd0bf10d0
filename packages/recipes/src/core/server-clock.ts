import { NoNodeError, type Timer, type ZooKeeper } from "@vivarium/client";
import { Deadline, REPORT_QUOTA, retry, sleepCount } from "@vivarium/client/internal";
import type { Journal } from "./journal.ts";
import { perClient } from "./per-client.ts";
import { SingleFlight } from "./single-flight.ts";

/** How often the offset is measured again, because clocks drift and leaders change. */
const REFRESH_INTERVAL_MS = 60_000;
/** A measurement with a longer round trip is inaccurate, so it is repeated, up to MAX_MEASUREMENTS in total. */
const MAX_ROUND_TRIP_MS = 500;
const MAX_MEASUREMENTS = 3;
/** How often a timer checks whether the measurement is outdated. The check sends no request. */
const CHECK_INTERVAL_MS = 1000;

interface Measurement {
  readonly offsetMs: number;
  readonly atMs: number;
  /** The generation in which the request was sent. */
  readonly generation: number;
}

/** What a client knows about the leader's clock. All its recipes share it. */
class ClockState {
  latest: Measurement = { offsetMs: 0, atMs: Number.NEGATIVE_INFINITY, generation: -1 };
  readonly #zk: ZooKeeper;
  #invalidations = 0;

  constructor(zk: ZooKeeper) {
    this.#zk = zk;
  }

  /**
   * Returns a number that grows with each event that outdates a measurement. After a reconnection, the leader may be
   * another server. While the machine sleeps, the monotonic clock stands still.
   */
  generation(): number {
    return this.#invalidations + this.#zk.counters.connects + sleepCount(this.#zk);
  }

  invalidate(): void {
    this.#invalidations++;
  }
}

const stateOf = perClient((zk) => new ClockState(zk));

/**
 * Estimates the time on the leader's clock, so that recipes are immune to clock skew between clients. It reads the
 * mtime of a write to one of the journal's markers, and extrapolates with the local monotonic clock. It is accurate to
 * about one round trip. The result can go back, and it follows a step of the leader's clock up to a minute late.
 */
export class ServerClock {
  readonly #journal: Journal;
  readonly #state: ClockState;
  readonly #measuring = new SingleFlight((signal) => this.#measure(signal));

  constructor(journal: Journal) {
    this.#journal = journal;
    this.#state = stateOf(journal.source.zk);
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
    const { clock } = this.#journal.source.zk.environment;
    const state = this.#state;
    deadline.check();
    const generation = state.generation();
    if (clock.monotonicMs() - state.latest.atMs >= REFRESH_INTERVAL_MS) await this.#measuring.get(deadline);
    // A measurement that is in flight may have been sent in an earlier generation.
    while (state.latest.generation < generation) await this.#measuring.get(deadline);
    return state.latest.offsetMs;
  }

  /** Makes the next reading use a measurement that is sent after this call. */
  invalidate(): void {
    this.#state.invalidate();
  }

  /**
   * Calls `callback` after `delayMs`, or earlier if the leader's clock should be read again. Use it to wait for a time on
   * that clock, and check the time again in the callback.
   */
  setTimer(delayMs: number, callback: () => void): Timer {
    const { clock } = this.#journal.source.zk.environment;
    const generation = this.#state.generation();
    let timer: Timer;
    const wait = (remainingMs: number): void => {
      timer = clock.setTimer(Math.min(remainingMs, CHECK_INTERVAL_MS), () => {
        const restMs = endMs - clock.monotonicMs();
        if (remainingMs <= CHECK_INTERVAL_MS || this.#state.generation() !== generation) callback();
        else wait(Math.max(0, restMs));
      });
    };
    const waitMs = Math.min(delayMs, REFRESH_INTERVAL_MS);
    const endMs = clock.monotonicMs() + waitMs;
    wait(waitMs);
    return { cancel: () => timer.cancel() };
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
        const isAccurate = roundTripMs <= MAX_ROUND_TRIP_MS && measurement.generation === this.#state.generation();
        if (!isAccurate && !isLast) continue;
        this.#state.latest = measurement;
        return;
      } catch (error) {
        const isMarkerGone = error instanceof NoNodeError && error.op === "setData";
        if (!isMarkerGone || isLast) throw error;
      }
    }
  }

  async #measureOnce(deadline: Deadline): Promise<Measurement & { roundTripMs: number }> {
    const { clock } = this.#journal.source.zk.environment;
    await deadline.untilConnected();
    const attempt = this.#journal.begin(deadline);
    try {
      await attempt.ready;
      const generation = this.#state.generation();
      const sentMs = clock.monotonicMs();
      const { mtime } = await attempt.touchMarker();
      const atMs = clock.monotonicMs();
      return { offsetMs: mtime - (sentMs + atMs) / 2, atMs, generation, roundTripMs: atMs - sentMs };
    } finally {
      attempt.end();
    }
  }
}
