import { Fifo } from "@vivarium/core/base";
import { ErrorCode } from "@vivarium/core/protocol";
import { BulkBudget, MIN_LIMIT_BYTES } from "./bulk-budget.ts";
import { requestError } from "./errors.ts";
import type { Features } from "./extensions/features.ts";
import type { Request } from "./request.ts";
import { type MeasuredRead, overheadOf, pathsOf, SizeProbes } from "./size-probes.ts";

/** The share of `maxInFlight` that bulk reads may use. */
const MAX_SHARE_OF_REQUESTS = 0.9;
/** A multiRead of up to this many nodes may have any size, like a single read. */
const MAX_PATHS_OF_ANY_SIZE = 2;
/** A lane plans more reads when it has planned less than this share of its capacity, so that it can probe them in batches. */
const REFILL_SHARE = 2 / 3;
/** The size that is planned for a node until it is measured. It lets a lane start on 1,024 nodes on any link. */
const UNMEASURED_BYTES = MIN_LIMIT_BYTES / 1024;
/** A measured read stays in its lane only if the lane has space for this many reads of its size. */
const SPARE_READS = 8;
/** The space for small reads in a lane that has planned its whole capacity for unmeasured nodes. */
const SPARE_BYTES = MIN_LIMIT_BYTES / 8;

/** What the window must know about the client's connection. */
export interface BulkConnection {
  features(): Features | undefined;
  sessionTimeoutMs(): number;
  /** The size up to which both a request and a response are allowed. */
  readonly maxPacketBytes: number;
}

interface Lane {
  readonly reads: Fifo<BulkRead>;
  /** The bytes of the reads that have left this lane, and are being measured or ready. */
  plannedBytes: number;
}

interface BulkRead extends MeasuredRead {
  lane: Lane;
  /** This read's part of `lane.plannedBytes`. */
  plannedBytes: number;
}

/**
 * Limits the reads that the library makes in bulk. Responses arrive in order, so a ping or another call waits for all
 * that are in flight. A client has one window, which its caches, listings and queues share.
 *
 * ```text
 * add ─► new lane ──────► SizeProbes ─► ready ─► BulkBudget ─► in flight
 *        deferred lane ─►     │
 *             ▲───────────────┘ its lane has planned too many bytes
 * ```
 *
 * Each lane plans only a few bytes ahead, so a new read does not wait for the backlog of a large load. A deferred read is
 * measured again, because its node may have grown.
 *
 * Bulk reads never overtake earlier calls, but later calls can overtake them.
 */
export class BulkWindow {
  readonly #connection: BulkConnection;
  readonly #budget: BulkBudget;
  readonly #probes: SizeProbes<BulkRead>;
  /** All reads that have not been admitted yet. */
  readonly #waiting = new Set<BulkRead>();
  readonly #new: Lane = { reads: new Fifo(), plannedBytes: 0 };
  readonly #deferred: Lane = { reads: new Fifo(), plannedBytes: 0 };
  readonly #ready = new Fifo<BulkRead>();

  /** A window belongs to one connection, because another server can have another link, and newer data. */
  constructor(maxInFlight: number, connection: BulkConnection) {
    this.#connection = connection;
    this.#budget = new BulkBudget(Math.max(1, Math.floor(maxInFlight * MAX_SHARE_OF_REQUESTS)));
    this.#probes = new SizeProbes({
      ...connection,
      reserve: (read, bytes) => this.#planOrDefer(read, Math.max(bytes, read.plannedBytes)),
      onMeasured: (read) => this.#onMeasured(read),
    });
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  *requests(): Generator<Request> {
    for (const { request } of this.#waiting) yield request;
  }

  /** Takes note of the responses that have arrived. Call it before `add` and `next`. */
  update(nowMs: number): void {
    this.#budget.update(nowMs, this.#connection.sessionTimeoutMs());
  }

  /** Returns true if the caller must send or queue the read now. Otherwise `next` returns it later. */
  add(request: Request): boolean {
    const isSizeKnown = request.dataBytes !== undefined;
    const bytes = overheadOf(request.path) + (request.dataBytes ?? 0);
    const nodes = pathsOf(request).length;
    if (this.#waiting.size === 0) {
      const isAlone = this.#budget.isEmpty && nodes <= MAX_PATHS_OF_ANY_SIZE;
      if (isAlone) this.#probes.forgetNames();
      if (isSizeKnown ? this.#budget.fits(bytes) : isAlone) {
        this.#budget.admit({ request, bytes: isSizeKnown ? bytes : Number.POSITIVE_INFINITY });
        return true;
      }
    }
    const read: BulkRead = {
      request,
      bytes: isSizeKnown ? bytes : UNMEASURED_BYTES * nodes,
      onAnswered: undefined,
      pendingNodes: 0,
      lane: this.#new,
      plannedBytes: 0,
    };
    this.#waiting.add(read);
    if (!isSizeKnown) this.#new.reads.push(read);
    else if (this.#planOrDefer(read, read.bytes)) this.#ready.push(read);
    return false;
  }

  /** Returns the next probe or read if it fits. The caller must send them in this order. */
  next(): Request | undefined {
    if (this.#waiting.size === 0) return undefined;
    const probes = this.#probes.unsent;
    if (probes.length === 0) {
      this.#planAhead(this.#new);
      this.#planAhead(this.#deferred);
    }
    // Probes go first, so that the next reads are ready when the responses to these arrive.
    const first = probes.peek() ?? this.#ready.peek();
    if (first === undefined || !this.#budget.fits(first.bytes)) return undefined;
    if (probes.shift() === undefined) this.#remove(this.#ready.shift() as BulkRead);
    return this.#budget.admit(first);
  }

  /** Removes the waiting reads that were cancelled or timed out. */
  dropSettled(): void {
    for (const read of this.#waiting) if (read.request.settled) this.#remove(read);
    for (const reads of [this.#new.reads, this.#deferred.reads, this.#ready]) {
      reads.unshiftAll(reads.takeAll().filter((read) => this.#waiting.has(read)));
    }
  }

  /** On a fast link, enough must be ready to fill the budget in each round trip. On a slow one, sizes would grow stale. */
  get #laneCapacityBytes(): number {
    return Math.max(MIN_LIMIT_BYTES, this.#budget.limitBytes / REFILL_SHARE - MIN_LIMIT_BYTES / 2);
  }

  #planAhead(lane: Lane): void {
    const capacityBytes = this.#laneCapacityBytes;
    if (lane.reads.length === 0 || lane.plannedBytes > capacityBytes * REFILL_SHARE) return;
    const unmeasured: BulkRead[] = [];
    while (lane.reads.length > 0 && lane.plannedBytes < capacityBytes) {
      const read = lane.reads.shift() as BulkRead;
      plan(read, read.bytes);
      if (read.request.dataBytes !== undefined) this.#ready.push(read);
      else unmeasured.push(read);
    }
    this.#probes.measure(unmeasured);
  }

  #onMeasured(read: BulkRead): void {
    const { request, bytes } = read;
    const maxBytes = Math.min(MIN_LIMIT_BYTES, this.#connection.maxPacketBytes);
    if (bytes > maxBytes && pathsOf(request).length > MAX_PATHS_OF_ANY_SIZE) {
      const detail = `the response would have ${bytes} bytes, more than ${maxBytes}; read the nodes one by one`;
      request.fail(() => requestError(ErrorCode.THROTTLEDOP, { op: request.operation.name, detail }));
    }
    if (this.#planOrDefer(read, bytes)) this.#ready.push(read);
  }

  /** Returns true if the read may go on with this size. Otherwise it has been deferred, or removed because it has failed. */
  #planOrDefer(read: BulkRead, bytes: number): boolean {
    if (read.request.settled) {
      this.#remove(read);
      return false;
    }
    const otherBytes = read.lane.plannedBytes - read.plannedBytes;
    // The reads of a large load leave space, so that smaller ones still fit and do not join its backlog.
    const leavesSpace = otherBytes + SPARE_READS * bytes <= this.#laneCapacityBytes + SPARE_BYTES;
    const fits = bytes <= read.plannedBytes || otherBytes === 0 || leavesSpace;
    plan(read, fits ? bytes : 0);
    if (fits) return true;
    read.bytes = bytes;
    read.lane = this.#deferred;
    this.#deferred.reads.push(read);
    return false;
  }

  #remove(read: BulkRead): void {
    this.#waiting.delete(read);
    plan(read, 0);
  }
}

/** Sets the read's part of the bytes that its lane has planned. */
function plan(read: BulkRead, bytes: number): void {
  read.lane.plannedBytes += bytes - read.plannedBytes;
  read.plannedBytes = bytes;
}
