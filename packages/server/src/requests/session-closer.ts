import { internalSizes } from "@vivarium/core/base";
import { sessionHex } from "@vivarium/core/protocol";
import type { Logger, LogThrottle } from "@vivarium/core/runtime";
import type { ServerStats } from "../metrics/index.ts";
import type { Session, Sessions } from "../sessions/index.ts";
import type { DataTree } from "../tree/index.ts";
import { LIGHT_WRITE_BYTES } from "./heavy-writes.ts";

/** The number of sessions expired between checks of the time budget. */
const EXPIRE_BATCH_SIZE = 16;

export interface SessionCloserHost {
  readonly tree: DataTree;
  readonly sessions: Sessions;
  readonly stats: ServerStats;
  readonly logger: Logger;
  readonly log: LogThrottle;
  readonly onEvent: ((event: { type: "sessionExpired"; sessionId: bigint; isLocal: boolean }) => void) | undefined;
}

/**
 * Proposes closeSession transactions for expired, orphaned and administratively closed sessions. Such a transaction
 * lists all ephemerals of its session and can reach 60 MB. Like large client writes, a large one therefore waits while
 * `heavyWriteWindowBytes` of such transactions are in flight.
 */
export class SessionCloser {
  readonly #host: SessionCloserHost;
  readonly #propose: (sessionId: bigint) => void;
  readonly #waiting = new Set<bigint>();
  /** The large closeSession transactions in flight, with their sizes. */
  readonly #inFlight = new Map<bigint, number>();
  #bytes = 0;

  constructor(host: SessionCloserHost, propose: (sessionId: bigint) => void) {
    this.#host = host;
    this.#propose = propose;
  }

  /** Closes sessions that own ephemerals but no longer exist. Nothing else would delete those ephemerals. */
  closeOrphaned(): void {
    const { tree, logger } = this.#host;
    for (const owner of [...tree.owned.sessions()]) {
      if (tree.sessions.has(owner)) continue;
      logger.warn("deleting the ephemerals of a session that is not on disk", { session: sessionHex(owner) });
      this.close(owner);
    }
  }

  /** Expires a batch of the sessions that were due at the monotonic time `byMs`. Returns whether more may be due. */
  expireDue(byMs: number): boolean {
    const due = this.#host.sessions.expire(byMs, EXPIRE_BATCH_SIZE);
    for (const session of due) this.#expire(session);
    return due.length === EXPIRE_BATCH_SIZE;
  }

  #expire({ id, timeoutMs, isLocal }: Session): void {
    const { stats, log, onEvent } = this.#host;
    stats.sessionsExpired++;
    log.info(isLocal ? "local session expired" : "session expired", { session: `0x${sessionHex(id)}`, timeoutMs });
    onEvent?.({ type: "sessionExpired", sessionId: id, isLocal });
    this.close(id);
  }

  close(sessionId: bigint): void {
    if (this.#host.tree.owned.ephemeralPathBytes(sessionId) <= LIGHT_WRITE_BYTES) return this.#propose(sessionId);
    if (!this.#inFlight.has(sessionId)) this.#waiting.add(sessionId);
    this.#proposeWaiting();
  }

  /** Called when any session has closed, to release its capacity. */
  ended(sessionId: bigint): void {
    this.#bytes -= this.#inFlight.get(sessionId) ?? 0;
    this.#waiting.delete(sessionId);
    if (this.#inFlight.delete(sessionId)) this.#proposeWaiting();
  }

  #proposeWaiting(): void {
    const { tree } = this.#host;
    for (const sessionId of this.#waiting) {
      if (this.#bytes >= internalSizes.heavyWriteWindowBytes) return;
      const bytes = tree.owned.ephemeralPathBytes(sessionId);
      this.#waiting.delete(sessionId);
      this.#inFlight.set(sessionId, bytes);
      this.#bytes += bytes;
      this.#propose(sessionId);
    }
  }
}
