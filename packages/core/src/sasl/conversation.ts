/**
 * The two sides of a SASL conversation (RFC 4422), as machines that take a token and give the next one. Who carries the
 * tokens is not their business: a client's connection, or that of another server.
 *
 *   client.respond(nothing) ─► token ─► server.respond ─► token ─► client.respond ─► ... until both are complete
 */

/** The side that wants to know who the other one is. */
export interface SaslServer {
  /** Takes the client's token; null: there is nothing more to say. @throws SaslError when the client has proven nothing */
  respond(token: Uint8Array): Uint8Array | null;
  /** The name that the client has proven; undefined while the conversation goes on. */
  readonly user: string | undefined;
  /** Gives back what the system holds for a conversation that is broken off; only Kerberos has such. */
  dispose?(): void;
}

/** The side that proves who it is, and by some mechanisms learns that the server knows its secret too. */
export interface SaslClient {
  readonly mechanism: string;
  /**
   * Takes the server's token, at first an empty one; null: there is nothing to answer. A promise where others have to be
   * asked, as Kerberos' key distribution centre. @throws SaslError, or the promise rejects with one
   */
  respond(token: Uint8Array): Uint8Array | null | Promise<Uint8Array | null>;
  /** It has proven itself, as far as it can know. */
  readonly isComplete: boolean;
  /** As the server's. */
  dispose?(): void;
}

/** The other side has sent nonsense, or has not proven what it claims. Its message holds no secrets. */
export class SaslError extends Error {
  override readonly name = "SaslError";
}

/** Longer tokens are nobody's who means well; Kerberos' can carry long lists of groups. */
export const MAX_TOKEN_BYTES = 64 * 1024;
