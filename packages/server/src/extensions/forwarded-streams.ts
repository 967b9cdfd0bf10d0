import { Fifo } from "@vivarium/core/base";
import { OpCode, StreamMarker, streamMarkerOf, type Txn, type Zxid } from "@vivarium/core/protocol";
import type { StreamPosition } from "./stream-fence.ts";
import { isStreamWrite } from "./stream-txn.ts";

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

  /** Records that the OPEN marker of one of this learner's clients has been committed. Call it after `committed`. */
  opened(sessionId: bigint, id: Zxid): void {
    this.#streams.set(sessionId, { id, writes: new Fifo() });
  }

  /** Records a write that is being forwarded under `cxid`. */
  forwarded(write: { sessionId: bigint; cxid: number }, { streamId }: StreamPosition, cxid: number): void {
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
