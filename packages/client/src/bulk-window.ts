import { Fifo } from "@vivarium/core/base";
import { ErrorCode, ExtendedOp, OpCode, type ReadPart, type Stat } from "@vivarium/core/protocol";
import { requestError } from "./errors.ts";
import { listDataBytes } from "./extensions/children-with-data.ts";
import { InternalRequest } from "./extensions/internal-request.ts";
import { operations } from "./operations.ts";
import { Request } from "./request.ts";

/** The limit on the bytes of bulk reads in flight. They take one second at 2 Mbit/s. */
const MAX_BYTES = 256 * 1024;
/** The share of `maxInFlight` that bulk reads may use. */
const MAX_SHARE_OF_REQUESTS = 0.9;
/** An upper bound on the size of a response without its data or names. */
const OVERHEAD_BYTES = 112;
/** The size that is reserved for each child in a listing, until a response shows longer names. No Stat gives it. */
const CHILD_BYTES = 256;
/** A multiRead of up to this many nodes may have any size, like a single read. */
const MAX_PATHS_OF_ANY_SIZE = 2;
/** The size of a read that has not been measured. */
const ANY_SIZE = Number.POSITIVE_INFINITY;

/** Reads that wait to be measured. */
interface Lane {
  readonly reads: Fifo<BulkRead>;
  /** The bytes of the reads from this lane that are next to be sent. */
  plannedBytes: number;
}

interface BulkRead {
  readonly request: Request;
  readonly paths: readonly string[];
  lane: Lane;
  /** This read's part of `lane.plannedBytes`. */
  plannedBytes: number;
  /** The size of the response, as far as the probes have shown it. */
  bytes: number;
  /** The number of children in a listing. */
  children: number;
  probesSent: number;
  probesAnswered: number;
}

interface AdmittedRead {
  readonly request: Request;
  readonly bytes: number;
  readonly children: number;
}

/**
 * Bounds the bytes in flight for the reads that the library makes in bulk. Responses arrive in order, so a ping or
 * another call waits for all of them. A client has one window, which its caches, listings and queues share.
 *
 * Any read can return a megabyte, whatever earlier ones have returned. The window therefore measures each read with a
 * probe: an `exists`, whose response has a fixed size.
 *
 * ```text
 * add ─► new ─► probe ─► ready ─► in flight
 *                ▲  │ too many bytes are ready
 *                │  ▼
 *              deferred
 * ```
 *
 * Invariants:
 * - All but one of the reads and probes in flight have at most `MAX_BYTES` together. That one, the exempt read, may have
 *   any size. So a read that finds the window empty needs no probe, and a large read does not have to drain it.
 * - A size is used only while it is recent, because a node can grow. A read that has to wait for more than a few windows,
 *   or for another connection, is measured again.
 * - A read that has planned bytes never waits for a deferred read, which may be waiting for those bytes.
 *
 * Bulk reads never overtake earlier calls, but later calls can overtake them.
 */
export class BulkWindow {
  readonly #maxRequests: number;
  /** All reads that have not been admitted yet. */
  readonly #waiting = new Set<BulkRead>();
  /** The lanes take turns, so that a small read does not wait for all large ones. */
  readonly #new: Lane = { reads: new Fifo(), plannedBytes: 0 };
  readonly #deferred: Lane = { reads: new Fifo(), plannedBytes: 0 };
  /** The read for which only some of the probes have been sent. */
  #probing: BulkRead | undefined;
  readonly #ready = new Fifo<BulkRead>();
  readonly #admitted = new Fifo<AdmittedRead>();
  /** The bytes in flight, without those of the exempt read. */
  #admittedBytes = 0;
  /** A read that is at least as large as every one that was admitted after it. */
  #exempt: AdmittedRead | undefined;
  #childBytes = CHILD_BYTES;

  constructor(maxInFlight: number) {
    this.#maxRequests = Math.max(1, Math.floor(maxInFlight * MAX_SHARE_OF_REQUESTS));
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  *requests(): Generator<Request> {
    for (const { request } of this.#waiting) yield request;
  }

  /** Returns true if the caller must send or queue the read now. Otherwise `next` returns it later. */
  add(request: Request): boolean {
    const read = this.#newRead(request);
    this.#releaseAnswered();
    if (this.#waiting.size === 0 && this.#needsNoProbe(read)) {
      this.#childBytes = CHILD_BYTES;
      this.#admit(request, ANY_SIZE);
      return true;
    }
    this.#waiting.add(read);
    if (request.dataBytes === undefined) read.lane.reads.push(read);
    else this.#addBytes(read, request.dataBytes);
    return false;
  }

  /** Returns the next read or probe that fits. The caller must send them in this order. */
  next(): Request | undefined {
    this.#releaseAnswered();
    while (this.#waiting.size > 0) {
      const ready = this.#ready.peek();
      if (!this.#canAdmit(ready?.bytes ?? OVERHEAD_BYTES)) return undefined;
      const read = this.#ready.shift() ?? this.#probing ?? this.#nextToMeasure();
      if (read === undefined) return undefined;
      this.#probing = read === ready ? this.#probing : undefined;
      const { request } = read;
      if (read !== ready && !request.settled && !this.#needsNoProbe(read)) return this.#probe(read);
      this.#waiting.delete(read);
      this.#plan(read, 0);
      if (!request.settled) return this.#admit(request, read === ready ? read.bytes : ANY_SIZE, read.children);
    }
    return undefined;
  }

  /** Removes the waiting reads that were cancelled or timed out. */
  dropSettled(): void {
    for (const read of this.#waiting) {
      if (!read.request.settled) continue;
      this.#waiting.delete(read);
      this.#plan(read, 0);
    }
    for (const reads of [this.#new.reads, this.#deferred.reads, this.#ready]) {
      reads.unshiftAll(reads.drain().filter((read) => this.#waiting.has(read)));
    }
  }

  /** Forgets everything, because the connection has ended. Returns the waiting reads. */
  reset(): Request[] {
    const requests = [...this.requests()];
    this.#waiting.clear();
    for (const lane of [this.#new, this.#deferred]) {
      lane.reads.clear();
      lane.plannedBytes = 0;
    }
    this.#probing = undefined;
    this.#ready.clear();
    this.#admitted.clear();
    this.#admittedBytes = 0;
    this.#exempt = undefined;
    return requests;
  }

  #newRead(request: Request): BulkRead {
    const { operation, detail, path } = request;
    const paths = operation.code === OpCode.multiRead ? (detail as ReadPart[]).map((part) => part.path) : [path];
    const lane = this.#new;
    return { request, paths, lane, plannedBytes: 0, bytes: 0, children: 0, probesSent: 0, probesAnswered: 0 };
  }

  #canAdmit(bytes: number): boolean {
    return this.#admitted.length < this.#maxRequests && this.#admittedBytes + this.#costOf(bytes) <= MAX_BYTES;
  }

  /** Returns the bytes that a read adds to the window. If it is larger than the exempt read, it takes that one's place. */
  #costOf(bytes: number): number {
    return Math.min(bytes, this.#exempt?.bytes ?? 0);
  }

  #needsNoProbe({ paths, probesSent }: BulkRead): boolean {
    return this.#admitted.length === 0 && probesSent === 0 && paths.length <= MAX_PATHS_OF_ANY_SIZE;
  }

  #admit(request: Request, bytes: number, children = 0): Request {
    // The request takes time as well, and its path can be long.
    const admitted = { request, bytes: bytes + request.path.length, children };
    this.#admitted.push(admitted);
    const cost = this.#costOf(admitted.bytes);
    this.#admittedBytes += cost;
    if (cost < admitted.bytes) this.#exempt = admitted;
    return request;
  }

  /** A cancelled read keeps its bytes until its response has arrived, unless it was never sent. */
  #releaseAnswered(): void {
    for (let first = this.#admitted.peek(); first !== undefined; first = this.#admitted.peek()) {
      const { request, bytes, children } = first;
      if (request.replyBytes === 0 && !(request.settled && request.xid === 0)) return;
      if (children > 0) this.#childBytes = Math.max(this.#childBytes, request.replyBytes / children);
      this.#admitted.shift();
      if (first === this.#exempt) this.#exempt = undefined;
      else this.#admittedBytes -= bytes;
    }
  }

  #nextToMeasure(): BulkRead | undefined {
    const deferred = this.#deferred.reads.peek();
    if (deferred === undefined || !this.#plan(deferred, deferred.bytes)) return this.#new.reads.shift();
    deferred.bytes = 0;
    deferred.children = 0;
    return this.#deferred.reads.shift();
  }

  /** Sets the read's part of the bytes that its lane has planned. Returns false, with a part of 0, if they do not fit. */
  #plan(read: BulkRead, bytes: number): boolean {
    const { lane } = read;
    const otherBytes = lane.plannedBytes - read.plannedBytes;
    const fits = otherBytes === 0 || otherBytes + bytes <= MAX_BYTES;
    read.plannedBytes = fits ? bytes : 0;
    lane.plannedBytes = otherBytes + read.plannedBytes;
    return fits;
  }

  #probe(read: BulkRead): Request {
    const path = read.paths[read.probesSent++] as string;
    if (read.probesSent < read.paths.length) this.#probing = read;
    const probe = new InternalRequest<Stat>(operations.exists, path, {
      onReply: (stat) => this.#onStat(read, stat),
      // The read itself will get the same error if the node is missing or unreadable. Otherwise its size is unknown.
      onError: (code) => this.#addBytes(read, code === ErrorCode.NONODE || code === ErrorCode.NOAUTH ? 0 : MAX_BYTES),
    });
    return this.#admit(probe, OVERHEAD_BYTES);
  }

  #onStat(read: BulkRead, stat: Stat): void {
    const { dataLength, numChildren } = stat;
    const { operation, path, settled } = read.request;
    if (operation.code === OpCode.getData || operation.code === OpCode.multiRead) {
      this.#addBytes(read, dataLength);
    } else if (operation.code !== ExtendedOp.listWithData || operation === listDataBytes || settled) {
      read.children = numChildren;
      this.#addBytes(read, Math.ceil(numChildren * this.#childBytes));
    } else {
      // Only the children's Stats give the size of their data. Listing those is a bulk read in its turn.
      const stats = new Request(listDataBytes, path, 0);
      stats.isBulk = true;
      stats.number = MAX_BYTES;
      stats.promise.catch(() => undefined);
      stats.onSettled = () => this.#addBytes(read, stats.replyBytes + stats.number);
      const statsRead = this.#newRead(stats);
      // A read that holds its lane's turn must not wait for that lane. The Stats are part of the bytes that it has planned.
      if (read.plannedBytes > 0) statsRead.lane = { reads: new Fifo(), plannedBytes: 0 };
      this.#waiting.add(statsRead);
      this.#onStat(statsRead, stat);
    }
  }

  #addBytes(read: BulkRead, bytes: number): void {
    if (!this.#waiting.has(read)) return;
    const { request, paths } = read;
    read.bytes += OVERHEAD_BYTES + bytes;
    if (++read.probesAnswered < paths.length) return;
    read.probesSent = 0;
    read.probesAnswered = 0;
    if (paths.length > MAX_PATHS_OF_ANY_SIZE && read.bytes > MAX_BYTES) {
      const detail = `the response would have ${read.bytes} bytes, more than ${MAX_BYTES}; read the nodes one by one`;
      request.fail(() => requestError(ErrorCode.THROTTLEDOP, { op: request.operation.name, detail }));
      read.bytes = 0;
    }
    if (this.#plan(read, read.bytes)) {
      this.#ready.push(read);
    } else {
      read.lane = this.#deferred;
      this.#deferred.reads.push(read);
    }
  }
}
