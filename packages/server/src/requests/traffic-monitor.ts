import type { BorrowedReader, Writer } from "@vivarium/core/jute";
import type { TxnBody, Zxid } from "@vivarium/core/protocol";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import type { ServerStats } from "../metrics/index.ts";
import type { DataTree } from "../tree/index.ts";

/** Executes a read, appends the reply body to `out`, and returns the error code. */
export type Read = (connection: ClientConnection, type: number, reader: BorrowedReader, out: Writer) => number;

/** The parts of the server that a `TrafficMonitor` uses. */
export interface TrafficHost {
  readonly stats: ServerStats;
  readonly tree: DataTree;
  readonly read: Read;
}

/**
 * The extension point for per-request features: sampling, tracing and per-namespace metrics. The `traffic`
 * module implements it. Without an implementation, each request costs only two checks for undefined.
 */
export interface TrafficMonitor {
  /** Whether clients may send trace context. */
  readonly acceptsTraceContext: boolean;
  /**
   * Called each time the server starts serving clients in a new role (a term).
   * @returns the read function to use during the term
   */
  beginTerm(host: TrafficHost): Read;
  /** Called before the tree of the last term is replaced, so that the monitor does not keep it in memory. */
  releaseTree(): void;
  /** Records the trace context of the next request, which has this xid. */
  traced(connection: ClientConnection, xid: number, traceParent: string): void;
  /** Called before a request is executed. `reader` is at the start of the body and must be left there. */
  onRequest(connection: ClientConnection, request: PendingRequest, reader: BorrowedReader): void;
  /** Called immediately after the request's reply is written. */
  onResponse(request: PendingRequest, err: number, zxid: Zxid): void;
  /** Called after the tree has applied a transaction, except while the log is replayed. */
  applied(body: TxnBody): void;
}
