/**
 * The records of write resolution. A write stream is the sequence of writes of one connection that has sent openStream.
 *
 * @see docs/internals/write-resolution.md
 */
import { bool, bufferView, handWritten, type Infer, int, number, record, vector } from "../../jute/index.ts";
import { ErrorCode } from "../error-code.ts";
import { OpCode } from "../op-code.ts";
import type { TxnBody } from "../txn.ts";

/** Opens the connection's write stream, and asks for the outcomes of the writes of an earlier one. */
export const OpenStreamRequest = record({
  /** The zxid of the last reply to a write of the earlier stream, or that stream's ID. 0 if there is nothing to resolve. */
  anchorZxid: number,
  /** The size of the largest reply that the client accepts, including the reply header. */
  maxReplyBytes: int,
});
export type OpenStreamRequest = Infer<typeof OpenStreamRequest>;

/** The reply that a logged write received, or would have received. `body` is read as a zero-copy view. */
export const WriteOutcome = record({ xid: int, zxid: number, err: int, body: bufferView });
export type WriteOutcome = Infer<typeof WriteOutcome>;

/** The zxid in the header of this reply is the new stream's ID. */
export const OpenStreamResponse = record({
  /** If true, `outcomes` has every write that was logged after the anchor, and no other write of that stream can apply. */
  isKnown: bool,
  outcomes: vector(WriteOutcome),
});
export type OpenStreamResponse = Infer<typeof OpenStreamResponse>;

/**
 * The error codes of stream boundaries: error transactions that delimit a session's streams in the log. Apache defines
 * these codes for use inside clients, so no write fails with one.
 */
export const StreamBoundary = {
  /** Starts a stream, and ends the session's previous one. */
  open: ErrorCode.CONNECTIONLOSS,
  /** Tells servers that joined after `open` that the session has a stream. */
  continue: ErrorCode.OPERATIONTIMEOUT,
  /** Ends a stream, because a write of the session from another connection follows. */
  end: ErrorCode.INVALIDCALLBACK,
} as const;
export type StreamBoundary = (typeof StreamBoundary)[keyof typeof StreamBoundary];

/** Whether an error transaction with this code is a stream boundary rather than a failed write. */
export function isStreamBoundary(err: number): err is StreamBoundary {
  return err === StreamBoundary.open || err === StreamBoundary.continue || err === StreamBoundary.end;
}

/** Returns the kind of stream boundary that a transaction is, or undefined if it is not a boundary. */
export function streamBoundaryOf(body: TxnBody): StreamBoundary | undefined {
  return body.type === OpCode.error && isStreamBoundary(body.err) ? body.err : undefined;
}

/** The cxid of the boundaries that answer no request: `continue` and `end`. */
export const BOUNDARY_CXID = -1;

/** Precedes the client's record in a forwarded streamWrite request. */
export const StreamWriteHeader = handWritten(
  {
    streamId: number,
    /** The number of earlier writes of this stream. */
    sequence: number,
    clientXid: int,
    type: int,
  },
  {
    write(writer, { streamId, sequence, clientXid, type }) {
      writer.number(streamId);
      writer.number(sequence);
      writer.int(clientXid);
      writer.int(type);
    },
    read(reader) {
      const streamId = reader.number();
      const sequence = reader.number();
      const clientXid = reader.int();
      return { streamId, sequence, clientXid, type: reader.int() };
    },
  },
);
export type StreamWriteHeader = Infer<typeof StreamWriteHeader>;
export const STREAM_WRITE_HEADER_BYTES = 24;
