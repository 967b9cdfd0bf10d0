/** The messages between the main thread and an I/O thread, other than connection data, and the flow-control limits. */
import { toError } from "../../base/index.ts";
import type { Connection, HandshakeState, ListenOptions, Security } from "../network.ts";

/** An I/O thread stops reading a socket when the main thread has not consumed this much of its input. */
export const INPUT_WINDOW_BYTES = 64 << 10;
/** A write signals backpressure when the socket in the I/O thread has not accepted this much of its output. */
export const OUTPUT_WINDOW_BYTES = 32 << 10;
/** Each side confirms a connection's bytes once it has passed on this many. It must be less than both windows. */
export const CONFIRM_BYTES = 8 << 10;
/** An I/O thread blocks when the main thread has not processed this many of its batches. */
export const MAX_PENDING_BATCHES = 32;

/** The `workerData` of an I/O thread. */
export interface IoThreadData {
  readonly index: number;
  readonly data: unknown;
  /** One shared counter: the batches that the I/O thread has posted and the main thread has not processed. */
  readonly pendingBatches: Int32Array;
}

export type Addresses = Pick<Connection, "remoteAddress" | "remotePort" | "localAddress" | "localPort">;

/** An operation that the I/O thread answers with a `result` or a `failure`. */
export type Call =
  | { readonly name: "setUp" }
  | { readonly name: "listen"; readonly listenerId: number; readonly options: Omit<ListenOptions, "onError"> }
  | { readonly name: "closeListener"; readonly listenerId: number }
  | { readonly name: "poll" }
  | { readonly name: "request"; readonly message: unknown }
  | { readonly name: "stop"; readonly flushTimeoutMs: number };

export type ToIoThread =
  | { readonly type: "call"; readonly callId: number; readonly call: Call }
  | { readonly type: "start"; readonly id: number; readonly handshake: string | null; readonly awaitsSlot: boolean }
  | { readonly type: "slot" | "end" | "destroy"; readonly id: number };

export type ToMainThread =
  | { readonly type: "result"; readonly callId: number; readonly result: unknown }
  | { readonly type: "failure"; readonly callId: number; readonly error: ErrorFields }
  | { readonly type: "accepted"; readonly listenerId: number; readonly id: number; readonly addresses: Addresses }
  | { readonly type: "acceptFailed"; readonly listenerId: number; readonly error: ErrorFields }
  | { readonly type: "ready"; readonly id: number; readonly security: Security | undefined }
  | { readonly type: "handshakeState"; readonly id: number; readonly state: HandshakeState }
  | { readonly type: "handshakeException"; readonly peer: string; readonly error: ErrorFields }
  /** The socket did not take all output. This is repeated with its progress, until the next confirmation ends that state. */
  | { readonly type: "blocked"; readonly id: number; readonly sentBytes: number | undefined }
  | { readonly type: "ended"; readonly id: number }
  | { readonly type: "closed"; readonly id: number; readonly error: ErrorFields | null }
  | { readonly type: "posted"; readonly message: unknown };

/** An error as plain data. Cloning the error itself would lose properties such as `code`. */
export type ErrorFields = Readonly<Record<string, unknown>> & { readonly message: string };

export function fieldsOf(thrown: unknown): ErrorFields {
  const error = toError(thrown);
  const properties = Object.entries(error).filter(([, value]) =>
    ["string", "number", "boolean"].includes(typeof value),
  );
  return { ...Object.fromEntries(properties), name: error.name, message: error.message, stack: error.stack };
}

export function errorFrom(fields: ErrorFields): Error {
  return Object.assign(new Error(fields.message), fields);
}
