import { ExtendedOp, StreamBoundary, streamBoundaryOf, type Txn } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/index.ts";
import { OWN_CLIENTS } from "../sessions/index.ts";
import { internalWrite, type OwnedWrite } from "./write-path.ts";

export interface StreamReopenerHost {
  /** Passes an internal write to the write path. `applied` gets the connection together with its transaction. */
  submit(write: OwnedWrite, connection: ClientConnection): void;
  /** Lets the connection process the write that has waited. */
  wake(connection: ClientConnection): void;
}

/**
 * Opens a new write stream for a connection that has continued under a new leader, which knows no streams. The client
 * notices nothing. Its write waits in the receive buffer meanwhile, so the connection has no write in flight.
 *
 * @see docs/internals/write-resolution.md
 */
export class StreamReopener {
  readonly #host: StreamReopenerHost;

  constructor(host: StreamReopenerHost) {
    this.#host = host;
  }

  /** Called when a held connection continues. An openStream of the client that was not answered is replayed. */
  continued(connection: ClientConnection): void {
    const { stream } = connection;
    if (stream?.state === "opening") connection.stream = null;
    else if (stream !== null) stream.state = "stale";
  }

  /** Submits the server's own openStream, unless it is in flight already. */
  reopen(connection: ClientConnection): void {
    const { stream, sessionId } = connection;
    if (stream?.state !== "stale") return;
    stream.state = "reopening";
    const write = internalWrite(sessionId, ExtendedOp.openStream, new Uint8Array(0));
    this.#host.submit({ ...write, owner: OWN_CLIENTS }, connection);
  }

  /** Called for each applied transaction that this connection has requested. */
  applied(connection: ClientConnection, { header, body }: Txn): void {
    const { stream } = connection;
    if (stream?.state !== "reopening" || connection.state !== "open") return;
    if (streamBoundaryOf(body) !== StreamBoundary.open) return connection.close("the session has moved or ended");
    // Its client may have resent the write already. The leader cannot tell an observer master and its observers apart.
    if (connection.hasMoved) return connection.close("the session moved to another connection");
    stream.opened(header.zxid);
    this.#host.wake(connection);
  }
}
