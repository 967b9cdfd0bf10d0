import type { Zxid } from "@vivarium/core/protocol";
import type { ClientConnection } from "./client-connection.ts";

/**
 * The connection of each session on this server, from its ConnectRequest until it closes. A session has at most one,
 * also across terms.
 */
export class SessionConnections {
  readonly #bySession = new Map<bigint, ClientConnection>();

  /** The connection has no `session` yet if it is still resuming it. */
  get(sessionId: bigint): ClientConnection | undefined {
    return this.#bySession.get(sessionId);
  }

  /** Makes this the session's connection, and closes its previous one. */
  claim(sessionId: bigint, connection: ClientConnection): void {
    this.#bySession.get(sessionId)?.close("the session moved to another connection");
    connection.claimedSessionId = sessionId;
    this.#bySession.set(sessionId, connection);
  }

  /** Called when the tree has applied the record of a resumption, which may be that of the session's connection itself. */
  resumed(sessionId: bigint, zxid: Zxid): void {
    const connection = this.#bySession.get(sessionId);
    if (connection !== undefined) connection.latestResumptionZxid = zxid;
  }

  /** Removes a closed connection. */
  forget({ claimedSessionId }: ClientConnection): void {
    if (claimedSessionId !== null) this.#bySession.delete(claimedSessionId);
  }
}
