import type { BorrowedReader } from "@vivarium/core/jute";
import { OpCode, opName, sessionHex } from "@vivarium/core/protocol";
import type { Clock, Random } from "@vivarium/core/runtime";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import { pathsOf } from "../requests/index.ts";
import { type RequestHook, type RequestOutcome, truncatedCopy } from "./request-hook.ts";

/** The span of a request that has just been answered. */
export interface RequestSpan extends RequestOutcome {
  /** The client's traceparent, not validated; undefined if it sent none. */
  readonly traceParent: string | undefined;
  readonly op: string;
  /** For a multi, the path of the first operation. */
  readonly path: string;
  readonly session: string;
  readonly clientAddress: string;
  /** The time since the request arrived. */
  readonly tookMs: number;
}

interface SpansOptions {
  readonly sampleRate: number;
  readonly clock: Clock;
  readonly random: Random;
  send(span: RequestSpan): void;
}

const RANDOM_RANGE = 2 ** 30;

/**
 * Creates tracing spans for requests with client-supplied trace context, and for a random sample of the others. The
 * `admin` module exports them.
 */
export class Spans implements RequestHook {
  readonly #options: SpansOptions;
  readonly #traceContexts = new WeakMap<ClientConnection, { xid: number; traceParent: string }>();

  constructor(options: SpansOptions) {
    this.#options = options;
  }

  traced(connection: ClientConnection, xid: number, traceParent: string): void {
    this.#traceContexts.set(connection, { xid, traceParent: truncatedCopy(traceParent) });
  }

  onRequest(connection: ClientConnection, request: PendingRequest, reader: BorrowedReader) {
    const traceContext = this.#traceContexts.get(connection);
    if (traceContext?.xid === request.xid) return this.#begin(connection, request, reader, traceContext.traceParent);
    const { sampleRate, random } = this.#options;
    const isSampled =
      sampleRate > 0 && request.type !== OpCode.ping && random.int(RANDOM_RANGE) < sampleRate * RANDOM_RANGE;
    return isSampled ? this.#begin(connection, request, reader, undefined) : undefined;
  }

  #begin(
    connection: ClientConnection,
    { type, receivedMs }: PendingRequest,
    reader: BorrowedReader,
    traceParent: string | undefined,
  ) {
    const { clock, send } = this.#options;
    const requestFields = {
      traceParent,
      op: opName(type),
      path: truncatedCopy(pathsOf(type, reader)[0] ?? "/"),
      session: `0x${sessionHex(connection.sessionId)}`,
      clientAddress: connection.socket.remoteAddress,
    };
    return (outcome: RequestOutcome) =>
      send({ ...requestFields, ...outcome, tookMs: clock.monotonicMs() - receivedMs });
  }
}
