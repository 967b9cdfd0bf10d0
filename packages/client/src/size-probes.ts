import { Fifo } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import { ErrorCode, ExtendedOp, Feature, MultiHeader, OpCode, type ReadPart, type Stat } from "@vivarium/core/protocol";
import { MIN_LIMIT_BYTES, type SizedRequest } from "./bulk-budget.ts";
import { listDataBytes } from "./extensions/children-with-data.ts";
import type { Features } from "./extensions/features.ts";
import { InternalRequest } from "./extensions/internal-request.ts";
import { operations } from "./operations.ts";
import type { Operation, Request } from "./request.ts";
import { readStat } from "./stat.ts";

/** An upper bound on the size of a response without its data or names. */
const OVERHEAD_BYTES = 112;
/** The size that is reserved for each child in a listing, until a response shows longer names. No Stat gives it. */
const CHILD_BYTES = 256;
/** The size of a probe for many nodes, which is enough for about 120 short paths. */
const MAX_BATCH_BYTES = 16 * 1024;

/** A read whose size the probes determine. */
export interface MeasuredRead extends SizedRequest {
  bytes: number;
  onAnswered: (() => void) | undefined;
  /** The number of nodes whose size is still missing from `bytes`. */
  pendingNodes: number;
}

export interface ProbeHost<Read> {
  /** The features of the connection, or undefined until they are discovered. */
  features(): Features | undefined;
  /** The size up to which both a request and a response are allowed. */
  readonly maxPacketBytes: number;
  /** Asks whether a probe that is itself a large listing may be sent for the read. If not, the measurement ends. */
  reserve(read: Read, bytes: number): boolean;
  onMeasured(read: Read): void;
}

interface Target<Read> {
  readonly read: Read;
  readonly path: string;
}

/** Returns the paths of the nodes that a bulk read reads. */
export function pathsOf({ operation, detail, path }: Request): string[] {
  return operation.code === OpCode.multiRead ? (detail as ReadPart[]).map((part) => part.path) : [path];
}

/** Returns the size of a read without its data or names. The request takes time as well, and its path can be long. */
export function overheadOf(path: string): number {
  return OVERHEAD_BYTES + path.length;
}

/** A multiRead that returns the Stats of the paths in `detail`, or the error code for a node without one. */
const readStats: Operation = {
  code: OpCode.multiRead,
  name: "multiRead",
  writes: false,
  encode(writer, { detail }) {
    for (const path of detail as string[]) {
      MultiHeader.write(writer, { type: OpCode.exists, done: false, err: -1 });
      writer.ustring(path);
      writer.bool(false);
    }
    MultiHeader.write(writer, { type: -1, done: true, err: -1 });
  },
  decode: (reader, { detail }) =>
    (detail as string[]).map((path) => {
      const { type, done } = MultiHeader.read(reader);
      if (done) throw new ProtocolError(`the response to a multiRead has no result for ${path}`);
      return type === OpCode.error ? reader.int() : readStat(reader);
    }),
};

/**
 * Determines the sizes of bulk reads on one connection, from the Stats of their nodes. Any read can return a megabyte,
 * whatever earlier ones have returned, but the response to a probe has a known size.
 *
 * A Vivarium server returns many Stats for one multiRead. Unlike a listing with Stats, that works for any set of nodes, and
 * for a part of a large directory. Apache ZooKeeper needs an `exists` for each node.
 */
export class SizeProbes<Read extends MeasuredRead> {
  /** The probes that the caller has yet to send. */
  readonly unsent = new Fifo<SizedRequest>();
  readonly #host: ProbeHost<Read>;
  #childBytes = CHILD_BYTES;

  constructor(host: ProbeHost<Read>) {
    this.#host = host;
  }

  /** Forgets the length of the names in earlier listings. */
  forgetNames(): void {
    this.#childBytes = CHILD_BYTES;
  }

  measure(reads: readonly Read[]): void {
    const { features, maxPacketBytes } = this.#host;
    const maxBatchBytes = features()?.has(Feature.keeperReads) ? Math.min(MAX_BATCH_BYTES, maxPacketBytes) : 0;
    let batch: Target<Read>[] = [];
    let batchBytes = 0;
    for (const read of reads) {
      const paths = pathsOf(read.request);
      read.bytes = 0;
      read.pendingNodes = paths.length;
      for (const path of paths) {
        if (batchBytes + overheadOf(path) > maxBatchBytes) {
          this.#probeAll(batch, batchBytes);
          batch = [];
          batchBytes = 0;
        }
        batch.push({ read, path });
        batchBytes += overheadOf(path);
      }
    }
    this.#probeAll(batch, batchBytes);
  }

  #probeAll(targets: readonly Target<Read>[], bytes: number): void {
    const probeEach = (): void => {
      for (const target of targets) this.#probe(target);
    };
    if (targets.length <= 1) return probeEach();
    const onReply = (results: (Stat | number)[]): void => {
      for (const [at, result] of results.entries()) this.#onResult(targets[at] as Target<Read>, result);
    };
    const request = new InternalRequest(readStats, "", { onReply, onError: probeEach });
    request.detail = targets.map(({ path }) => path);
    this.unsent.push({ request, bytes });
  }

  #probe(target: Target<Read>): void {
    const onResult = (result: Stat | number): void => this.#onResult(target, result);
    const request = new InternalRequest(operations.exists, target.path, { onReply: onResult, onError: onResult });
    this.unsent.push({ request, bytes: overheadOf(target.path) });
  }

  #onResult(target: Target<Read>, result: Stat | number): void {
    const { read, path } = target;
    const { request } = read;
    const { code } = request.operation;
    if (typeof result === "number") return this.#addBytes(target, bytesAfterError(result));
    if (code === OpCode.getData || code === OpCode.multiRead) return this.#addBytes(target, result.dataLength);
    const { numChildren } = result;
    const listBytes = Math.ceil(numChildren * this.#childBytes);
    const learnFrom = (listing: Request) => (): void => {
      if (numChildren > 0) this.#childBytes = Math.max(this.#childBytes, listing.replyBytes / numChildren);
    };
    if (code !== ExtendedOp.listWithData) {
      read.onAnswered = learnFrom(request);
      this.#addBytes(target, listBytes);
    } else if (this.#host.features()?.has(Feature.keeperReads) === false) {
      // The read will fail without being sent.
      this.#addBytes(target, 0);
    } else if (this.#host.reserve(read, listBytes)) {
      // Only the children's Stats give the size of their data.
      const stats: Request = new InternalRequest<number>(listDataBytes, path, {
        onReply: (dataBytes) => this.#addBytes(target, stats.replyBytes + dataBytes),
        onError: (error) => this.#addBytes(target, bytesAfterError(error)),
      });
      // The client refuses this probe itself if it then discovers that the server lacks the feature.
      stats.onSettled = () => stats.replyBytes === 0 && this.#addBytes(target, MIN_LIMIT_BYTES);
      this.unsent.push({ request: stats, bytes: overheadOf(path) + listBytes, onAnswered: learnFrom(stats) });
    }
  }

  #addBytes({ read, path }: Target<Read>, bytes: number): void {
    read.bytes += overheadOf(path) + bytes;
    if (--read.pendingNodes === 0) this.#host.onMeasured(read);
  }
}

/** The read itself will get the same error if the node is missing or unreadable. Otherwise its size is unknown. */
function bytesAfterError(code: number): number {
  return code === ErrorCode.NONODE || code === ErrorCode.NOAUTH ? 0 : MIN_LIMIT_BYTES;
}
