/** What a server knows of a session, whoever ends it. */
import type { Expiring } from "./expiry-queue.ts";

export interface Session extends Expiring {
  readonly id: bigint;
  /** Negotiated timeout, in milliseconds. */
  timeoutMs: number;
  /** The silence after which it expires: its timeout, or more if `failureDetector.sessions` allows that. */
  maxSilenceMs: number;
  /** Only this server knows it. */
  isLocal: boolean;
  closing: boolean;
  /** Who speaks for the session; null until its first request. */
  owner: object | null;
  /** A connection broke with writes of the session under way here. */
  hasWritesUnderWay: boolean;
}
