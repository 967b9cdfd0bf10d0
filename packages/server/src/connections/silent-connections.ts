/**
 * Closes connections on which nothing comes: after the timeout of their session, or earlier where a failure detector is set and
 * suspects the client. Sessions are not ended here: a client that was suspected wrongly connects again, and has lost nothing.
 *
 * Callers pass monotonic time. Deadlines are kept in listening time (`ListeningClock`), which leaves out this server's stalls.
 */
import { ClientVigils, type DetectorChoice } from "@vivarium/core/failure-detector";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ServerStats } from "../metrics/server-stats.ts";
import { type Expiring, ExpiryQueue } from "../sessions/expiry-queue.ts";
import type { ListeningTime } from "../sessions/listening-clock.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { TurnBudget } from "./turn-budget.ts";

/** How often connections are looked through for those that have been silent too long, in milliseconds. */
const SWEEP_MS = 1000;
/** What the deadlines of detectors are rounded up to. */
const SUSPICION_STEP_MS = 100;
/** Connections closed for silence between looks at the clock. */
const SWEEP_SLICE = 16;

export interface SilenceLimits {
  /** A connection without a session is closed after this time. */
  sessionlessTimeoutMs: number;
  /** `failureDetector.connections` */
  detector?: DetectorChoice | undefined;
}

interface SilenceHost {
  readonly clock: Clock;
  readonly listening: ListeningTime;
  readonly limits: SilenceLimits;
  readonly stats: ServerStats;
  readonly budget: TurnBudget;
}

interface Watched extends Expiring {
  readonly connection: ClientConnection;
}

export class SilentConnections {
  readonly #host: SilenceHost;
  readonly #expiry: ExpiryQueue<ClientConnection>;
  readonly #vigils: ClientVigils | null;
  readonly #watched = new Map<ClientConnection, Watched>();
  readonly #suspicion = new ExpiryQueue<Watched>(SUSPICION_STEP_MS);
  #sweep: Timer | null = null;

  constructor(host: SilenceHost) {
    const { sessionlessTimeoutMs, detector } = host.limits;
    this.#host = host;
    this.#expiry = new ExpiryQueue(sessionlessTimeoutMs);
    this.#vigils = detector === undefined ? null : new ClientVigils(detector);
  }

  start(): void {
    if (this.#sweep === null) this.#sweepAfter(SWEEP_MS);
  }

  stop(): void {
    this.#sweep?.cancel();
  }

  touch(connection: ClientConnection, nowMs: number): void {
    const timeoutMs = connection.session?.timeoutMs ?? this.#host.limits.sessionlessTimeoutMs;
    const heardMs = this.#host.listening.at(nowMs);
    this.#expiry.touch(connection, timeoutMs, heardMs);
    if (this.#vigils === null || connection.state !== "open") return;
    const watched = this.#watched.get(connection) ?? { connection, dueMs: 0, keptUntilMs: 0 };
    this.#watched.set(connection, watched);
    const patienceMs = this.#vigils.heard(connection, timeoutMs, heardMs);
    if (patienceMs < timeoutMs) this.#suspicion.touch(watched, patienceMs, heardMs);
    else this.#suspicion.remove(watched);
  }

  /** The server is not reading the connection, so it must not be closed for silence within `forMs`. */
  keepAlive(connection: ClientConnection, forMs: number, nowMs: number): void {
    const listenedMs = this.#host.listening.at(nowMs);
    this.#expiry.keep(connection, forMs, listenedMs);
    const watched = this.#watched.get(connection);
    if (watched !== undefined) this.#suspicion.keep(watched, forMs, listenedMs);
  }

  remove(connection: ClientConnection): void {
    this.#expiry.remove(connection);
    const watched = this.#watched.get(connection);
    if (watched !== undefined) this.#suspicion.remove(watched);
    this.#watched.delete(connection);
  }

  /** The connections by the monotonic time at which their timeout ends. */
  sets(): Generator<readonly [dueMs: number, connections: ReadonlySet<ClientConnection>]> {
    const { clock, listening } = this.#host;
    return this.#expiry.sets(listening.stalledMs(clock.monotonicMs()));
  }

  #sweepAfter(delayMs: number): void {
    const { clock, listening } = this.#host;
    this.#sweep = clock.setTimer(delayMs, () => {
      const nowMs = listening.at(clock.monotonicMs());
      this.#sweepAfter(this.#closeSilent(nowMs) ? 0 : SWEEP_MS);
      // After a pause of our own, what has come meanwhile is read first.
      if (this.#vigils !== null) clock.defer(() => this.#closeSuspected(nowMs));
    });
  }

  #closeSilent(nowMs: number): boolean {
    return this.#forEachDue(this.#expiry, nowMs, (connection) => {
      if (connection.session === null) this.#host.stats.sessionlessExpired++;
      cut(connection, "nothing was received for the whole timeout");
    });
  }

  #closeSuspected(byMs: number): void {
    const isMore = this.#forEachDue(this.#suspicion, byMs, ({ connection }) => {
      const isListenedTo = !connection.intake.isLate && !connection.intake.reading.isHeldBack;
      if (isListenedTo) cut(connection, "it is silent, and failureDetector.connections suspects its client");
    });
    if (isMore) this.#host.clock.defer(() => this.#closeSuspected(byMs));
  }

  /** As far as the turn has time for it; returns whether there are more. */
  #forEachDue<T extends Expiring>(queue: ExpiryQueue<T>, byMs: number, close: (entry: T) => void): boolean {
    const { budget, clock } = this.#host;
    budget.beginShare(clock.monotonicMs());
    for (;;) {
      const due = queue.takeDue(byMs, SWEEP_SLICE);
      for (const entry of due) close(entry);
      if (due.length < SWEEP_SLICE) return false;
      if (budget.isOver()) return true;
    }
  }
}

function cut(connection: ClientConnection, reason: string): void {
  connection.close(reason);
  // A peer that does not answer our end of the connection must not hold it open.
  connection.socket.destroy();
}
