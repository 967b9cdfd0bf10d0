import { encode, int } from "@vivarium/core/jute";
import { ErrorCode, OpCode } from "@vivarium/core/protocol";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import type { Session, Sessions } from "../sessions/index.ts";
import { createsEphemeral } from "../tree/index.ts";
import { internalWrite, type OwnedWrite, type WriteHost, type WritePath } from "./write-path.ts";

export interface LocalSessionHost {
  readonly dispatcher: Pick<WriteHost["dispatcher"], "answer">;
  readonly sessions: Sessions;
  readonly nowMs: number;
  /** Completes the handshake of the new session's client. */
  sessionBegun(connection: ClientConnection): void;
  /** Removes the session and closes its connection, if it has one. */
  sessionEnded(id: bigint): void;
}

/**
 * Wraps a write path when local sessions are enabled. Local sessions are created and closed here, without a
 * transaction. A local session that creates an ephemeral node is first upgraded to a global session.
 *
 *   createSession, closeSession of a local session ─► handled here
 *   ephemeral create by a local session            ─► createSession, then the create ─► wrapped path
 *   everything else                                ─► wrapped path
 *
 * Without `localSessionsUpgradingEnabled`, such a create is passed on unchanged and the leader refuses it.
 *
 * @see QuorumZooKeeperServer, checkUpgradeSession
 */
export class LocalSessionPath implements WritePath {
  readonly #host: LocalSessionHost;
  readonly #path: WritePath;

  constructor(host: LocalSessionHost, path: WritePath) {
    this.#host = host;
    this.#path = path;
  }

  sync(connection: ClientConnection, request: PendingRequest): boolean {
    return this.#path.sync(connection, request);
  }

  catchUp(done: () => void): void {
    this.#path.catchUp?.(done);
  }

  submit(write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    const session = this.#host.sessions.local?.get(write.sessionId);
    if (session === undefined) return this.#path.submit(write, connection, request);
    if (write.type === OpCode.createSession && connection !== null) return this.#host.sessionBegun(connection);
    if (connection === null || request === null) return this.#host.sessionEnded(session.id);
    const { dispatcher } = this.#host;
    if (session.closing) return dispatcher.answer(connection, request, ErrorCode.SESSIONEXPIRED);
    if (write.type === OpCode.closeSession) {
      // Refuse further requests. If the client disconnects before the reply, the session is removed when it times out.
      session.closing = true;
      return dispatcher.answer(connection, request, ErrorCode.OK);
    }
    if (
      this.#host.sessions.canUpgrade &&
      (request.plan?.createsEphemeral ?? createsEphemeral(write.type, write.reader))
    )
      this.#upgrade(session);
    this.#path.submit(write, connection, request);
  }

  #upgrade(session: Session): void {
    this.#host.sessions.upgrade(session, this.#host.nowMs);
    this.#path.submit(internalWrite(session.id, OpCode.createSession, encode(int, session.timeoutMs)), null, null);
  }
}
