/**
 * The seam for all that looks at single requests: rates, samples, spans, bytes by namespace. The room `traffic` fills it where a
 * configuration asks for one of them; elsewhere a request pays for two looks at an empty field.
 */
import type { Reader, Writer } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/intake.ts";
import type { ServerStats } from "../metrics/server-stats.ts";

/** Carries out a read, appending the reply's body, and returns the error code. */
export type Read = (connection: ClientConnection, type: number, reader: Reader, out: Writer) => number;

/** What it needs of the server in service. */
export interface TrafficHost {
  readonly stats: ServerStats;
  /** Goes on with what the connection has sent, in a later turn. */
  postpone(connection: ClientConnection): void;
  readonly read: Read;
}

export interface TrafficWatch {
  /** Whether clients may tell their spans. */
  readonly takesTraces: boolean;
  /** A term of service begins. @returns what reads in it */
  beginTerm(host: TrafficHost): Read;
  /** The request of this xid, which comes next, is part of a trace. */
  traced(connection: ClientConnection, xid: number, traceParent: string): void;
  /** Before anything is done about it; may give it a `refusal`. `reader` stands at its record, and is left there. */
  asked(connection: ClientConnection, request: PendingRequest, reader: Reader, nowMs: number): void;
  /** Its reply is the last that was written. */
  answered(request: PendingRequest, err: number, zxid: Zxid): void;
}
