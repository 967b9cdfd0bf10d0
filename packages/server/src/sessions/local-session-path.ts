/**
 * Stands before a role's path of writes where there are local sessions. What only they ask for ends here, without a
 * transaction; what needs a session that everybody knows gets one first. @see QuorumZooKeeperServer, checkUpgradeSession
 *
 *   createSession, closeSession of a local session ─► done
 *   a create of an ephemeral node by one           ─► createSession, then the create ─► the role's path
 *   everything else                                ─► the role's path
 *
 * Without `localSessionsUpgradingEnabled` such a create goes on as it is, and whoever decides refuses it.
 */
import { encode, int, Reader } from "@vivarium/core/jute";
import { ErrorCode, OpCode } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/intake.ts";
import type { OwnedWrite, WriteHost, WritePath } from "../requests/write-path.ts";
import { createsEphemeral } from "../tree/index.ts";
import type { Session } from "./session.ts";
import type { Sessions } from "./sessions.ts";

export interface LocalSessionHost {
  readonly dispatcher: Pick<WriteHost["dispatcher"], "answer">;
  readonly sessions: Sessions;
  readonly nowMs: number;
  /** Its client may be told. */
  sessionBegun(connection: ClientConnection): void;
  /** Its client, if it is still here, goes. */
  sessionEnded(id: bigint): void;
}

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
      // Nothing more is done in it. If its client does not wait for the answer, it ends when its time is over.
      session.closing = true;
      return dispatcher.answer(connection, request, ErrorCode.OK);
    }
    if (this.#host.sessions.canUpgrade && createsEphemeral(write.type, write.reader)) this.#upgrade(session);
    this.#path.submit(write, connection, request);
  }

  #upgrade(session: Session): void {
    this.#host.sessions.upgrade(session, this.#host.nowMs);
    const reader = new Reader(encode(int, session.timeoutMs));
    const write = { sessionId: session.id, cxid: 0, type: OpCode.createSession, owner: null, authInfo: [], reader };
    this.#path.submit(write, null, null);
  }
}
