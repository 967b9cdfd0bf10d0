import { Fifo } from "@vivarium/core/base";
import { ProtocolError, type Writer } from "@vivarium/core/jute";
import {
  ExtendedOp,
  ForwardedRequestHeader,
  OpCode,
  opName,
  STREAM_WRITE_HEADER_BYTES,
  StreamMarker,
  StreamWriteHeader,
  streamMarkerOf,
  type Txn,
  type Zxid,
} from "@vivarium/core/protocol";
import { isStreamWrite } from "./stream-txn.ts";
import type { OwnedWrite } from "./write-streams.ts";

/** The size of a forwarded request's header: session ID, cxid and request type. */
const FORWARDED_HEADER_BYTES = 16;

/** A cxid that no forwarded request has. */
const NO_REQUEST = 0;

interface Stream {
  readonly id: Zxid;
  /** Two numbers for each write that is forwarded and not yet committed: the client's xid and the forwarded cxid. */
  readonly writes: Fifo<number>;
}

/**
 * Matches a learner's forwarded stream writes to their transactions. The leader logs such a write under the client's
 * xid, which another connection of the session may use as well. A transaction therefore matches only while the session's
 * current stream, according to the markers committed so far, is one that this learner opened.
 */
export class ForwardedStreams {
  readonly #streams = new Map<bigint, Stream>();

  /** Records that a transaction belongs to a request of this learner, which may open a stream. Call it after `committed`. */
  matched({ header, body }: Txn): void {
    if (streamMarkerOf(body) !== StreamMarker.open) return;
    this.#streams.set(header.clientId, { id: header.zxid, writes: new Fifo() });
  }

  /** Records a write that is being forwarded under `cxid`. */
  forwarded(write: OwnedWrite, cxid: number): void {
    if (write.stream === null) return;
    const { streamId } = write.stream;
    const stream = this.#streams.get(write.sessionId);
    // The leader refuses a write of a stream that has ended, under the forwarded cxid.
    if (stream?.id !== streamId) return;
    stream.writes.push(write.cxid);
    stream.writes.push(cxid);
  }

  /** Follows a committed transaction. Returns the cxid under which its request was forwarded, if this learner did that. */
  committed({ header, body }: Txn): number {
    if (isStreamWrite(body)) {
      const stream = this.#streams.size === 0 ? undefined : this.#streams.get(header.clientId);
      return stream === undefined ? header.cxid : takeCxid(stream, header.cxid);
    }
    const marker = streamMarkerOf(body);
    const endsStream = marker === StreamMarker.open || marker === StreamMarker.end || body.type === OpCode.closeSession;
    if (endsStream) this.#streams.delete(header.clientId);
    return marker === undefined || marker === StreamMarker.open ? header.cxid : NO_REQUEST;
  }
}

/** The first write always matches, unless the leader has skipped it. `LearnerPath` then closes the connection. */
function takeCxid({ writes }: Stream, clientXid: number): number {
  while (writes.length > 0) {
    const xid = writes.shift();
    const cxid = writes.shift() as number;
    if (xid === clientXid) return cxid;
  }
  return NO_REQUEST;
}

/** The size of the request in which a learner forwards this write. */
export function forwardedSize({ stream, reader }: OwnedWrite): number {
  return FORWARDED_HEADER_BYTES + (stream === null ? 0 : STREAM_WRITE_HEADER_BYTES) + reader.remaining;
}

/** Writes what precedes the record in that request. The write of a stream is wrapped in a streamWrite request. */
export function writeForwardedHeader(writer: Writer, write: OwnedWrite, cxid: number): void {
  const { sessionId, type, stream } = write;
  ForwardedRequestHeader.write(writer, { sessionId, cxid, type: stream === null ? type : ExtendedOp.streamWrite });
  if (stream === null) return;
  StreamWriteHeader.write(writer, {
    streamId: stream.streamId,
    sequence: stream.sequence,
    clientXid: write.cxid,
    type,
  });
}

/**
 * Returns the write to submit for a forwarded request of a write stream, or null for any other request. The write inside
 * a streamWrite request gets the client's xid as its cxid.
 *
 * @param writeTypes the request types that the leader turns into transactions
 * @throws ProtocolError if the write cannot be part of a stream
 */
export function readForwardedWrite(request: OwnedWrite, writeTypes: ReadonlySet<number>): OwnedWrite | null {
  if (request.type === ExtendedOp.openStream) return request;
  if (request.type !== ExtendedOp.streamWrite) return null;
  const { sessionId, cxid, owner, authInfo, reader } = request;
  const { streamId, sequence, clientXid, type } = StreamWriteHeader.read(reader);
  if (!writeTypes.has(type) || type === OpCode.createSession || type === OpCode.closeSession || clientXid <= 0) {
    throw new ProtocolError(`a write stream cannot contain ${opName(type)} with xid ${clientXid}`);
  }
  const stream = { streamId, sequence, refusalCxid: cxid };
  return { sessionId, cxid: clientXid, type, owner, stream, authInfo, reader };
}
