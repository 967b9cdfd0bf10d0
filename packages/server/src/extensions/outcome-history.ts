import type { MemoryAccount, MemoryAccounts } from "@vivarium/core/base";
import { copyBytes, Writer } from "@vivarium/core/jute";
import {
  makeZxid,
  OpCode,
  StreamBoundary,
  streamBoundaryOf,
  type Txn,
  type TxnHeader,
  type Zxid,
  zxidEpoch,
} from "@vivarium/core/protocol";
import { type DataTree, type TxnResult, writeResult } from "../tree/index.ts";
import { RecordRing } from "./record-ring.ts";
import { isStreamWrite } from "./stream-txn.ts";

/** The most outcomes that one lookup returns. It bounds the time that the request takes. */
export const MAX_OUTCOMES = 10_000;

/**
 * A record is a link to the segment's previous write, followed by a WriteOutcome in its wire format:
 *
 *   double previousPosition | double previousZxid | int xid | long zxid | int err | buffer body
 */
const LINK_BYTES = 16;
/** The size of a WriteOutcome without its body. Its last field is the body's length. */
const OUTCOME_HEADER_BYTES = 20;
/** The position of a record that was not stored. */
const LOST = Number.NEGATIVE_INFINITY;

/** The share of the memory budget that the ring may take. */
const BUDGET_SHARE = 1 / 16;
/** The share of the ring that one record may take, so that a large multi cannot displace all other outcomes. */
const RECORD_SHARE = 1 / 8;
/** The number of consecutive streams without a write after which a session's oldest segment is dropped. */
const MAX_SEGMENTS = 8;
/** The approximate heap usage of a segment and its map entry. */
const SEGMENT_BYTES = 192;
/** The segments may take as much memory as the ring, and at least this much. */
const MIN_SEGMENT_LIMIT_BYTES = 64 << 10;
/** An encoding buffer that has grown beyond this size is not kept. */
const MAX_ENCODER_BYTES = 64 << 10;

/** The part of one stream that this server has recorded. */
interface Segment {
  /** The zxid of the boundary that started the recording. */
  readonly startZxid: Zxid;
  /**
   * No write of the stream has this zxid or a higher one. Until a boundary ends the stream, it is the next epoch's
   * start.
   */
  endZxid: Zxid;
  /** The zxid of the last write, or `startZxid`. */
  lastZxid: Zxid;
  lastPosition: number;
  /** The session's previous segment. */
  previous: Segment | null;
}

export interface OutcomeHistoryOptions {
  readonly tree: DataTree;
  /** The setting `writeHistoryBytes`. */
  readonly limitBytes: number;
  readonly budget: MemoryAccounts;
  /** Called whenever the ring has been filled again, with the time that this took according to the transactions. */
  onFilled(tookMs: number): void;
}

/**
 * Records the reply to every stream write that is applied to a tree while it is exact, wherever the client is connected.
 *
 * The records of a segment are linked from the newest to the oldest. A lookup succeeds only if it can follow the links
 * to exactly the client's anchor, so a missing record makes the answer "unknown" and never incomplete.
 *
 * @see docs/internals/write-resolution.md
 */
export class OutcomeHistory {
  readonly #options: OutcomeHistoryOptions;
  /** The newest segment of each session, in the order in which they started. */
  readonly #segments = new Map<bigint, Segment>();
  #segmentCount = 0;
  #ring: RecordRing;
  #encoder = new Writer();
  #account: MemoryAccount | null = null;
  /** The position at which the ring will have been filled again, and the time at which it last was. */
  #filled: { nextPosition: number; atMs: number } | null = null;

  /** Attaches a history to a tree that is not exact yet. */
  constructor(options: OutcomeHistoryOptions) {
    const { tree, limitBytes, budget } = options;
    this.#options = options;
    this.#ring = new RecordRing(Math.floor(Math.min(limitBytes, BUDGET_SHARE * budget.floorBytes)));
    tree.exactness.listen({
      begin: () => {
        tree.resultRecorder = this;
      },
      end: () => this.#discard(),
    });
  }

  /** Called by the tree after it has applied a transaction, and before it applies the next. */
  record({ header, body }: Txn, result: TxnResult): void {
    if (isStreamWrite(body)) {
      const segment = this.#segments.size === 0 ? undefined : this.#segments.get(header.clientId);
      if (segment !== undefined && header.zxid < segment.endZxid) this.#append(segment, header, result);
      return;
    }
    const boundary = streamBoundaryOf(body);
    if (boundary !== undefined) this.#applyBoundary(boundary, header);
    else if (body.type === OpCode.closeSession) this.#forget(header.clientId);
    this.#charge();
  }

  /**
   * Writes the outcomes of the writes that follow the anchor in its stream, as a vector of WriteOutcome.
   *
   * @param query.fenceZxid the zxid of an OPEN boundary of the session that has been applied
   * @param query.maxBytes the limit on the size of the outcomes
   * @returns the number of outcomes, or -1 if they are not all known or too large, in which case nothing is written
   */
  writeOutcomes(writer: Writer, query: { sessionId: bigint; anchorZxid: Zxid; fenceZxid: Zxid; maxBytes: number }) {
    const { sessionId, anchorZxid, fenceZxid, maxBytes } = query;
    let segment = this.#segments.get(sessionId) ?? null;
    while (segment !== null && segment.startZxid > anchorZxid) segment = segment.previous;
    if (segment === null || segment.endZxid > fenceZxid) return -1;
    const offsets = this.#offsetsAfter(segment, anchorZxid, maxBytes);
    if (offsets === null) return -1;
    writer.int(offsets.length);
    for (const offset of offsets.reverse()) {
      const size = this.#outcomeBytes(offset);
      const at = writer.claim(size);
      copyBytes(this.#ring.bytes, offset + LINK_BYTES, size, writer.bytes, at);
    }
    return offsets.length;
  }

  /** The offsets of the records after the anchor, newest first, or null. */
  #offsetsAfter(segment: Segment, anchorZxid: Zxid, maxBytes: number): number[] | null {
    const { view } = this.#ring;
    const offsets: number[] = [];
    let { lastZxid: zxid, lastPosition: position } = segment;
    let bytes = 0;
    while (zxid > anchorZxid) {
      const offset = this.#ring.offsetOf(position);
      if (offset === -1) return null;
      bytes += this.#outcomeBytes(offset);
      if (bytes > maxBytes || offsets.length === MAX_OUTCOMES) return null;
      offsets.push(offset);
      position = view.getFloat64(offset);
      zxid = view.getFloat64(offset + 8);
    }
    return zxid === anchorZxid ? offsets : null;
  }

  #outcomeBytes(offset: number): number {
    return OUTCOME_HEADER_BYTES + this.#ring.view.getInt32(offset + LINK_BYTES + OUTCOME_HEADER_BYTES - 4);
  }

  #append(segment: Segment, header: TxnHeader, result: TxnResult): void {
    const ring = this.#ring;
    const allocatedBytes = ring.bytes.length;
    const record = this.#encode(segment, header, result);
    const position = record.length > RECORD_SHARE * ring.capacityBytes ? LOST : ring.append(record);
    segment.lastZxid = header.zxid;
    segment.lastPosition = position;
    if (record.length > MAX_ENCODER_BYTES) this.#encoder = new Writer();
    if (position >= (this.#filled?.nextPosition ?? 0)) this.#noteFilled(header.time);
    if (segment.previous === null && ring.bytes.length === allocatedBytes) return;
    // A client writes only after it has received the outcomes of its earlier streams.
    this.#keepSegments(segment, 1);
    this.#charge();
  }

  #encode(segment: Segment, header: TxnHeader, result: TxnResult): Writer {
    const writer = this.#encoder;
    writer.reset();
    writer.claim(LINK_BYTES);
    writer.view.setFloat64(0, segment.lastPosition);
    writer.view.setFloat64(8, segment.lastZxid);
    writer.int(header.cxid);
    writer.number(header.zxid);
    const errAt = writer.claim(8);
    writer.setInt(errAt, writeResult(writer, this.#options.tree.nodes, header.type, result));
    writer.setSize(errAt + 4);
    return writer;
  }

  #noteFilled(timeMs: number): void {
    const previous = this.#filled;
    if (previous !== null) this.#options.onFilled(Math.max(0, timeMs - previous.atMs));
    this.#filled = { nextPosition: (previous?.nextPosition ?? 0) + this.#ring.capacityBytes, atMs: timeMs };
  }

  #applyBoundary(boundary: StreamBoundary, { clientId, zxid }: TxnHeader): void {
    const newest = this.#segments.get(clientId) ?? null;
    if (newest !== null && zxid < newest.endZxid) {
      if (boundary === StreamBoundary.continue) return;
      newest.endZxid = zxid;
    }
    if (boundary === StreamBoundary.end) return;
    const endZxid = makeZxid(zxidEpoch(zxid) + 1, 0);
    const segment = { startZxid: zxid, endZxid, lastZxid: zxid, lastPosition: LOST, previous: newest };
    this.#segments.delete(clientId);
    this.#segments.set(clientId, segment);
    this.#segmentCount++;
    this.#keepSegments(segment, MAX_SEGMENTS);
    this.#limitSegments();
  }

  /** Forgets the sessions with the oldest boundaries while the segments take too much memory. */
  #limitSegments(): void {
    const limitBytes = Math.max(this.#ring.capacityBytes, MIN_SEGMENT_LIMIT_BYTES);
    while (this.#segmentCount * SEGMENT_BYTES > limitBytes) this.#forget(this.#segments.keys().next().value as bigint);
  }

  /** Drops all but the first `count` segments of a session, starting with `newest`. */
  #keepSegments(newest: Segment, count: number): void {
    let last = newest;
    for (let kept = 1; kept < count && last.previous !== null; kept++) last = last.previous;
    this.#segmentCount -= countFrom(last.previous);
    last.previous = null;
  }

  #forget(sessionId: bigint): void {
    this.#segmentCount -= countFrom(this.#segments.get(sessionId) ?? null);
    this.#segments.delete(sessionId);
  }

  #charge(): void {
    const bytes = this.#ring.bytes.length + this.#segmentCount * SEGMENT_BYTES;
    if (bytes > 0) this.#account ??= this.#options.budget.open({ kind: "history" });
    this.#account?.set(bytes);
  }

  #discard(): void {
    this.#options.tree.resultRecorder = null;
    this.#segments.clear();
    this.#segmentCount = 0;
    this.#ring = new RecordRing(0);
    this.#account?.close();
  }
}

function countFrom(first: Segment | null): number {
  let count = 0;
  for (let segment = first; segment !== null; segment = segment.previous) count++;
  return count;
}
