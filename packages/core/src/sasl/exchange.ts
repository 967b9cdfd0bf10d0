/**
 * The two sides of a SASL exchange (RFC 4422), as state machines that take a token and return the next one. They are
 * independent of the transport, which may be a client or a quorum connection.
 *
 *   client.respond(empty) ─► token ─► server.respond ─► token ─► client.respond ─► ... until both are complete
 */

/** The side that authenticates its peer. */
export interface SaslServer {
  /**
   * Processes the client's token and returns the next challenge, or null if there is none.
   *
   * @throws SaslError if authentication fails
   */
  respond(token: Uint8Array): Uint8Array | null;
  /** The authenticated user; undefined until the exchange has succeeded. */
  readonly user: string | undefined;
  /** Releases the native resources of an aborted exchange. Only Kerberos has any. */
  dispose?(): void;
}

/** The side that authenticates itself. Some mechanisms also authenticate the server to it. */
export interface SaslClient {
  readonly mechanism: string;
  /**
   * Processes the server's token, which is empty on the first call, and returns the response, or null if there is none.
   * Returns a promise if it has to contact another service, such as the Kerberos KDC.
   *
   * @throws SaslError, or the promise rejects with one
   */
  respond(token: Uint8Array): Uint8Array | null | Promise<Uint8Array | null>;
  /** Whether the client's side of the exchange has succeeded. */
  readonly isComplete: boolean;
  /** See {@link SaslServer.dispose}. */
  dispose?(): void;
}

/** The peer sent a malformed token or failed to authenticate. The message contains no secrets. */
export class SaslError extends Error {
  override readonly name = "SaslError";
}

/** The maximum size of a token. It is large because Kerberos tickets can carry long lists of groups. */
export const MAX_TOKEN_BYTES = 64 * 1024;
