import type { Clock, Timer } from "@vivarium/core/runtime";
import type { Scheduler, Task } from "../scheduler/index.ts";
import type { ListeningTime } from "./listening-clock.ts";

export interface SessionExpiryHost {
  readonly clock: Clock;
  readonly config: { readonly tickTimeMs: number };
  readonly listener: { readonly listening: ListeningTime; flush(): void };
  readonly scheduler: Scheduler;
  /** Sessions expire only after the resumptions that wait at this gate. */
  readonly writeGate: { whenOpen(action: () => void): void };
  readonly sessionCloser: { expireDue(byMs: number): boolean };
}

/**
 * The timer that expires timed-out sessions once per tick. A leader or standalone server expires global sessions, and
 * every server expires its local sessions. `SessionTracker` keeps the deadlines, and `SessionCloser` proposes the
 * transactions.
 */
export class SessionExpiry {
  readonly #host: SessionExpiryHost;
  readonly #beforeExpiry: () => void;
  readonly #task: Task;
  /** Null unless it has been started and not stopped. */
  #timer: Timer | null = null;
  /** The time of the latest tick. Sessions that were due by then are expired. */
  #tickMs = 0;

  /** @param beforeExpiry called at each tick before any session is expired: the last chance to keep one alive */
  constructor(host: SessionExpiryHost, beforeExpiry: () => void = () => {}) {
    this.#host = host;
    this.#beforeExpiry = beforeExpiry;
    this.#task = host.scheduler.task(
      () => this.#timer !== null && host.sessionCloser.expireDue(this.#tickMs),
      () => host.listener.flush(),
    );
  }

  start(): void {
    const { clock, config, listener } = this.#host;
    const delayMs = config.tickTimeMs - (listener.listening.at(clock.monotonicMs()) % config.tickTimeMs);
    this.#timer = clock.setTimer(delayMs, () => {
      this.#beforeExpiry();
      this.#tickMs = clock.monotonicMs();
      this.#host.writeGate.whenOpen(this.#task.schedule);
      this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
