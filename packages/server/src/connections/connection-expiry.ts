import { ClientLivenessMonitors, type DetectorChoice } from "@vivarium/core/failure-detector";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { ServerStats } from "../metrics/index.ts";
import type { Scheduler, Task } from "../scheduler/index.ts";
import { type Expiring, ExpiryQueue, type ListeningTime } from "../sessions/index.ts";
import type { ClientConnection } from "./client-connection.ts";

/** The interval between scans for idle connections, in milliseconds. */
const SWEEP_MS = 1000;
/** Failure detector deadlines are rounded up to a multiple of this. */
const SUSPICION_STEP_MS = 100;
/** The number of connections closed between checks of the time budget. */
const SWEEP_BATCH_SIZE = 16;

export interface IdleLimits {
  /** A connection without a session is closed after this time. */
  sessionlessTimeoutMs: number;
  /** The failure detector from the setting `failureDetector.connections`, if any. */
  detector?: DetectorChoice | undefined;
}

interface ConnectionExpiryHost {
  readonly clock: Clock;
  readonly listening: ListeningTime;
  readonly limits: IdleLimits;
  readonly stats: ServerStats;
  readonly scheduler: Scheduler;
}

interface MonitoredConnection extends Expiring {
  readonly connection: ClientConnection;
}

/**
 * Closes idle connections after their session timeout, or earlier if a configured failure detector suspects the client.
 * It does not end sessions, so a wrongly suspected client reconnects and loses nothing.
 *
 * Callers pass monotonic time. Deadlines are kept in listening time (`ListeningClock`), which excludes this server's
 * stalls.
 */
export class ConnectionExpiry {
  readonly #host: ConnectionExpiryHost;
  readonly #expiry: ExpiryQueue<ClientConnection>;
  readonly #monitors: ClientLivenessMonitors | null;
  readonly #monitored = new Map<ClientConnection, MonitoredConnection>();
  readonly #suspicion = new ExpiryQueue<MonitoredConnection>(SUSPICION_STEP_MS);
  readonly #sweepTask: Task;
  #sweep: Timer | null = null;
  /** The listening time of the latest sweep. Connections that were due by then are closed. */
  #sweepMs = 0;

  constructor(host: ConnectionExpiryHost) {
    const { sessionlessTimeoutMs, detector } = host.limits;
    this.#host = host;
    this.#expiry = new ExpiryQueue(sessionlessTimeoutMs);
    this.#monitors = detector === undefined ? null : new ClientLivenessMonitors(detector);
    this.#sweepTask = host.scheduler.task(() => this.#closeIdle() || this.#closeSuspected());
  }

  start(): void {
    if (this.#sweep === null) this.#sweepLater();
  }

  stop(): void {
    this.#sweep?.cancel();
  }

  touch(connection: ClientConnection, nowMs: number): void {
    const timeoutMs = connection.session?.timeoutMs ?? this.#host.limits.sessionlessTimeoutMs;
    const activityMs = this.#host.listening.at(nowMs);
    this.#expiry.touch(connection, timeoutMs, activityMs);
    if (this.#monitors === null || connection.state !== "open") return;
    const monitored = this.#monitored.get(connection) ?? { connection, dueMs: 0, keptUntilMs: 0 };
    this.#monitored.set(connection, monitored);
    const suspectAfterMs = this.#monitors.recordActivity(connection, timeoutMs, activityMs);
    if (suspectAfterMs < timeoutMs) this.#suspicion.touch(monitored, suspectAfterMs, activityMs);
    else this.#suspicion.remove(monitored);
  }

  /** Keeps a connection open for at least `forMs`, because the server is not reading it. */
  keepAlive(connection: ClientConnection, forMs: number, nowMs: number): void {
    const listenedMs = this.#host.listening.at(nowMs);
    this.#expiry.keep(connection, forMs, listenedMs);
    const monitored = this.#monitored.get(connection);
    if (monitored !== undefined) this.#suspicion.keep(monitored, forMs, listenedMs);
  }

  remove(connection: ClientConnection): void {
    this.#expiry.remove(connection);
    const monitored = this.#monitored.get(connection);
    if (monitored !== undefined) this.#suspicion.remove(monitored);
    this.#monitored.delete(connection);
  }

  /** The connections, grouped by the monotonic time at which they time out. */
  sets(): Generator<readonly [dueMs: number, connections: ReadonlySet<ClientConnection>]> {
    const { clock, listening } = this.#host;
    return this.#expiry.sets(listening.stalledMs(clock.monotonicMs()));
  }

  #sweepLater(): void {
    const { clock, listening } = this.#host;
    this.#sweep = clock.setTimer(SWEEP_MS, () => {
      this.#sweepMs = listening.at(clock.monotonicMs());
      // Deferred, so that input that arrived while this process was paused is read first.
      this.#sweepTask.schedule();
      this.#sweepLater();
    });
  }

  /** Closes a batch of idle connections. Returns whether more may be due. */
  #closeIdle(): boolean {
    const due = this.#expiry.takeDue(this.#sweepMs, SWEEP_BATCH_SIZE);
    for (const connection of due) {
      if (connection.session === null) this.#host.stats.sessionlessExpired++;
      closeAndDestroy(connection, "nothing was received within the timeout");
    }
    return due.length === SWEEP_BATCH_SIZE;
  }

  /** Closes a batch of suspected connections. Returns whether more may be due. */
  #closeSuspected(): boolean {
    const due = this.#suspicion.takeDue(this.#sweepMs, SWEEP_BATCH_SIZE);
    for (const { connection } of due) {
      const isBeingRead =
        !connection.receiveBuffer.isDeferred && !connection.receiveBuffer.readControl.isProcessingPaused;
      if (isBeingRead)
        closeAndDestroy(connection, "the client is silent and failureDetector.connections suspects that it has failed");
    }
    return due.length === SWEEP_BATCH_SIZE;
  }
}

function closeAndDestroy(connection: ClientConnection, reason: string): void {
  connection.close(reason);
  // A peer that does not respond to our FIN must not hold the connection open.
  connection.socket.destroy();
}
