import type { Expiring } from "./expiry-queue.ts";

/** A server's record of a session. */
export interface Session extends Expiring {
  readonly id: bigint;
  /** Negotiated timeout, in milliseconds. */
  timeoutMs: number;
  /** The idle time after which the session expires: its timeout, or longer if `failureDetector.sessions` extends it. */
  maxSilenceMs: number;
  /** Whether it is a local session, known only to this server. */
  isLocal: boolean;
  closing: boolean;
  /** The server that the client is connected to; null until its first request. */
  owner: object | null;
  /** Whether a connection to this server was lost while the session had writes in flight. */
  hasWritesInFlight: boolean;
}
