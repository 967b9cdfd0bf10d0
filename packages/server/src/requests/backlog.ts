import type { BorrowedReader } from "@vivarium/core/jute";
import { OpCode } from "@vivarium/core/protocol";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import { type DataTree, PARSED_BYTE_WEIGHT, readWeight } from "../tree/index.ts";

/** The maximum weight (estimated cost) of one connection's queued requests. It equals a few milliseconds of work. */
const MAX_QUEUED_WEIGHT = 8 << 20;
/** A recursive delete can take milliseconds, however small its request is. */
const RECURSIVE_DELETE_WEIGHT = MAX_QUEUED_WEIGHT / 2;
/**
 * The weight at which the connection is closed. It is reached only if nodes grew much larger while reads of them were
 * queued.
 */
const OVERRUN_WEIGHT = 32 * MAX_QUEUED_WEIGHT;
/**
 * The first reads of a connection are admitted without a cost estimate, as long as their replies cannot exceed this
 * total size. Estimating the cost of a getData takes nearly as long as answering it.
 */
const UNWEIGHED_BYTES = 32 << 20;
const SHORT_REQUEST_BYTES = 1024;

/**
 * Limits the work queued inside one connection.
 *
 * Reads behind a write are all answered as soon as that write is applied, because the session's next write may be
 * applied immediately afterwards. Writes behind a sync are also submitted all at once. Neither the turn budget nor
 * backpressure can interrupt this. The cost of each request is therefore estimated on arrival (`readWeight`). A request
 * that would exceed the limit waits until the connection has nothing pending, and is then processed normally.
 *
 * The accumulated weight only grows, and is reset when nothing is pending.
 */
export class Backlog {
  readonly #tree: DataTree;
  readonly #maxUnweighedReads: number;

  constructor(tree: DataTree, { maxBufferBytes }: { maxBufferBytes: number }) {
    this.#tree = tree;
    this.#maxUnweighedReads = Math.floor(UNWEIGHED_BYTES / maxBufferBytes);
  }

  admitsWrite({ receiveBuffer }: ClientConnection, { size, plan }: PendingRequest): boolean {
    receiveBuffer.load.recordWrite(size);
    if (receiveBuffer.syncs === 0) return true;
    const weight = size * PARSED_BYTE_WEIGHT + (plan?.deletesSubtree ? RECURSIVE_DELETE_WEIGHT : 0);
    return receiveBuffer.load.add(weight, MAX_QUEUED_WEIGHT);
  }

  admitsRead(caller: ClientConnection, { type, size }: PendingRequest, reader: BorrowedReader): boolean {
    const { receiveBuffer } = caller;
    if (isSimpleRead(type) && size < SHORT_REQUEST_BYTES && receiveBuffer.pending.length < this.#maxUnweighedReads)
      return true;
    const weight = readWeight(this.#tree, { type, caller, reader, growthBytes: receiveBuffer.load.largestWriteBytes });
    return receiveBuffer.load.add(weight, MAX_QUEUED_WEIGHT);
  }

  /** Whether a queued read has become far more expensive than estimated. Checked just before it is answered. */
  isOverrun(caller: ClientConnection, { type }: PendingRequest, reader: BorrowedReader): boolean {
    if (caller.sendBuffer.isOverLimit) return true;
    if (isSimpleRead(type)) return false;
    const weight = readWeight(this.#tree, { type, caller, reader, growthBytes: 0 });
    return !caller.receiveBuffer.load.add(weight, OVERRUN_WEIGHT);
  }
}

/** Whether the cost of a request is proportional to its reply, which is at most the size of one node. */
function isSimpleRead(type: number): boolean {
  return type === OpCode.getData || type === OpCode.exists || type === OpCode.ping;
}
