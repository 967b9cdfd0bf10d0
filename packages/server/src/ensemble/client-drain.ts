import type { Clock, Logger, Timer } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { ClientConnection, ClientListener } from "../connections/index.ts";
import type { TermCycle } from "./term-cycle.ts";

const STEP_MS = 100;
/** 100 clients per second, whose TLS handshakes take the other members less than half a core in total. */
const CLIENTS_PER_STEP = 10;
/** The others can take this many clients at once. */
const FEW_CLIENTS = 100;
/** The part of `shutdownTimeoutMs` that is left for flushing the log and closing the files. */
const CLOSE_FILES_MS = 1500;
/** The longest leadership transfer, in multiples of `leaderTransferTimeoutMs`. */
const TRANSFER_TIMEOUTS = 2.5;
/** Each transfer pauses all writes, and the member may be elected again. */
const MAX_TRANSFERS = 2;
/** A client that knows another server has tried it within this time after its connection was closed. */
const RETURN_MS = 1000;
const AT_ONCE = Number.NEGATIVE_INFINITY;

export interface ClientDrainOptions {
  readonly config: Pick<ServerConfig, "shutdownTimeoutMs" | "leaderTransferTimeoutMs">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly listener: ClientListener;
  readonly cycle: TermCycle;
  /** Whether the tree has this global session. */
  readonly hasSession: (sessionId: bigint) => boolean;
}

/**
 * Moves a member's clients to the other members before it stops, at a rate that those can take. The member keeps voting
 * meanwhile. See docs/internals/held-connections.md#draining-clients.
 */
export class ClientDrain {
  readonly #options: ClientDrainOptions;
  readonly #deadlineMs: number;
  readonly #outcome = Promise.withResolvers<void>();
  /** Resolves when the member should stop. */
  readonly ended = this.#outcome.promise;
  /** The connections that are still to be closed. A client that returns stays until the stop. */
  #remaining: ClientConnection[];
  /** When each session that the drain has closed or refused may return. */
  readonly #returnsAtMs = new Map<bigint, number>();
  #transfers = 0;
  #timer: Timer | null = null;

  constructor(options: ClientDrainOptions) {
    const { config, clock, logger, listener, cycle } = options;
    this.#options = options;
    this.#deadlineMs = clock.monotonicMs() + config.shutdownTimeoutMs;
    this.#remaining = [...listener.connections()].filter(hasRemoteSession);
    const isNeeded = this.#remaining.length > FEW_CLIENTS && cycle.role !== null;
    if (!isNeeded || this.#reasonToEnd() !== null) {
      this.end();
      return;
    }
    logger.info("draining clients", { clients: this.#remaining.length, shutdownTimeoutMs: config.shutdownTimeoutMs });
    for (const { claimedSessionId: id } of this.#remaining) if (id !== null) this.#returnsAtMs.set(id, AT_ONCE);
    listener.admitsSession = (sessionId) => this.#mayReturn(sessionId);
    cycle.announceStop();
    this.#step();
  }

  end(): void {
    this.#timer?.cancel();
    this.#remaining = [];
    this.#outcome.resolve();
  }

  /**
   * Refuses new sessions, and a session's first attempt unless it has had time to try another server. A client that tries
   * again may know no other server, and its session would expire during the drain.
   */
  #mayReturn(sessionId: bigint): boolean {
    const { clock, hasSession } = this.#options;
    const returnsAtMs = this.#returnsAtMs.get(sessionId);
    // The leader decides about a session that is unknown here, so that invented IDs use no memory.
    if (returnsAtMs === undefined && !hasSession(sessionId)) return sessionId !== 0n;
    this.#returnsAtMs.set(sessionId, AT_ONCE);
    return returnsAtMs !== undefined && clock.monotonicMs() >= returnsAtMs;
  }

  /** The time until the drain must end, so that the rest of the stop meets the deadline. */
  get #timeLeftMs(): number {
    const { config, clock, cycle } = this.#options;
    const transferMs = cycle.role === "leader" ? TRANSFER_TIMEOUTS * config.leaderTransferTimeoutMs : 0;
    return this.#deadlineMs - clock.monotonicMs() - transferMs - CLOSE_FILES_MS;
  }

  #reasonToEnd(): string | null {
    const { cycle } = this.#options;
    if (this.#remaining.length === 0) return "no client is left to move";
    if (this.#timeLeftMs <= 0) return "shutdownTimeoutMs leaves no more time";
    if (!cycle.keepsQuorumAfterStops) return "the voters that are not stopping are no quorum";
    const mustLead = cycle.role === "leader" && (this.#transfers === MAX_TRANSFERS || !cycle.canHandOver);
    return mustLead ? "no other server can take over as leader" : null;
  }

  #step(): void {
    const { clock, logger, cycle } = this.#options;
    this.#timer = clock.setTimer(STEP_MS, () => this.#step());
    // A stop in the middle of a transfer could keep a follower from learning who the successor is.
    if (cycle.isHandingOver) return;
    this.#remaining = this.#remaining.filter(hasRemoteSession);
    const reason = this.#reasonToEnd();
    if (reason !== null) {
      logger.info("finished draining clients", { reason, remaining: this.#remaining.length });
      this.end();
    } else if (cycle.role === "leader") {
      this.#transfers++;
      cycle.handOver();
    } else if (cycle.role !== null) {
      // Between two terms, no member could take a client.
      this.#closeSome();
    }
  }

  #closeSome(): void {
    const nowMs = this.#options.clock.monotonicMs();
    const steps = Math.ceil(this.#timeLeftMs / STEP_MS);
    const count = Math.max(CLIENTS_PER_STEP, Math.ceil(this.#remaining.length / steps));
    this.#remaining.sort((a, b) => costOfClosing(a) - costOfClosing(b));
    for (const connection of this.#remaining.splice(0, count)) {
      if (connection.claimedSessionId !== null) this.#returnsAtMs.set(connection.claimedSessionId, nowMs + RETURN_MS);
      connection.close("the server is stopping");
    }
  }
}

/** The gateway in this process cannot move, and closes its sessions itself. */
function hasRemoteSession({ state, socket }: ClientConnection): boolean {
  return (state === "open" || state === "establishing") && socket.isInProcess !== true;
}

/** A local session cannot move, and a request in progress fails with a connection loss. */
function costOfClosing({ session, state, receiveBuffer }: ClientConnection): number {
  if (session?.isLocal) return 2;
  return state === "open" && receiveBuffer.pending.length === 0 ? 0 : 1;
}
