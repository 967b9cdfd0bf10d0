import { crc32 } from "node:zlib";
import {
  type CallOptions,
  CodecError,
  type DataCodec,
  type GetDataResult,
  NoAuthError,
  NoNodeError,
  SessionExpiredError,
  type Stat,
  type ZooKeeper,
} from "@vivarium/client";
import { BULK, isTransient, NO_TIMEOUT, retryInSession } from "@vivarium/client/internal";
import { allChildren } from "./all-children.ts";
import type { ReadResult } from "./timeline.ts";

export interface ReaderOptions<T> {
  readonly codec: DataCodec<T> | undefined;
  readonly maxReads: number;
}

/** The single reads that a client sends in one round trip by default. Beyond that, batches are faster. */
const MAX_SINGLE_READS = 900;
/** The size of a batch. The client refuses one whose nodes average more than about 5 KB, and those are read one by one. */
const BATCH_NODES = 50;

/** The placeholder Stat of a node that exists but is not readable. */
const UNREADABLE_STAT: Stat = {
  czxid: -1,
  mzxid: -1,
  ctime: 0,
  mtime: 0,
  version: -1,
  cversion: -1,
  aversion: -1,
  ephemeralOwner: 0n,
  dataLength: 0,
  numChildren: 0,
  pzxid: -1,
};

/** Returns the result for a missing or unreadable node, and throws any other error. */
function resultOfError<T>(error: unknown): ReadResult<T> | null {
  if (error instanceof NoNodeError) return null;
  if (error instanceof NoAuthError) return { data: undefined, stat: UNREADABLE_STAT, problem: error };
  throw error;
}

/** Receives each result. If it returns a promise, `readAll` waits for it. */
type ResultHandler<T> = (path: string, reading: ReadResult<T> | null) => Promise<void> | undefined;

/** Reads many nodes concurrently. An invalid or unreadable node does not affect the others. */
export class NodeReader<T> {
  readonly #zk: ZooKeeper;
  readonly #codec: DataCodec<T> | undefined;
  readonly #maxReads: number;
  #pathsInFlight = new Set<string>();
  /** False once a multiRead has failed for a reason that would recur. */
  canMultiRead = true;

  constructor(zk: ZooKeeper, { codec, maxReads }: ReaderOptions<T>) {
    this.#zk = zk;
    this.#codec = codec;
    this.#maxReads = maxReads;
  }

  /** Whether the latest `readAll` has requested a node and not yet passed it on. */
  isReading(path: string): boolean {
    return this.#pathsInFlight.has(path);
  }

  /**
   * Reads `paths` in one multiRead, and passes on the nodes for which `isWanted` is true after the response. Returns
   * false if the request failed or its response would be too large, in which case the caller must use `readAll`.
   */
  readAtomically(
    paths: readonly string[],
    onResult: ResultHandler<T>,
    isWanted: (path: string) => boolean,
  ): Promise<boolean> {
    return this.#readTogether(paths, { ...NO_TIMEOUT, ...BULK }, onResult, isWanted);
  }

  async #readTogether(
    paths: readonly string[],
    limits: CallOptions,
    onResult: ResultHandler<T>,
    isWanted: (path: string) => boolean,
  ): Promise<boolean> {
    const reads = this.#zk.multiRead();
    for (const path of paths) reads.getData(path);
    let results: PromiseSettledResult<GetDataResult>[];
    try {
      results = await reads.commit(limits);
      // A part can fail for a reason that does not concern its node.
      for (const result of results) if (result.status === "rejected") resultOfError(result.reason);
    } catch (error) {
      // Do not exceed a size limit twice, because an oversized response closes the connection.
      if (!isTransient(this.#zk, error) && limits.signal?.aborted !== true) this.canMultiRead = false;
      return false;
    }
    await Promise.all(
      results.map((result, index) => {
        const path = paths[index] as string;
        if (!isWanted(path)) return undefined;
        const reading =
          result.status === "fulfilled" ? this.#resultOf(path, result.value) : resultOfError<T>(result.reason);
        return reading instanceof Promise
          ? reading.then((decoded) => onResult(path, decoded))
          : onResult(path, reading);
      }),
    );
    return true;
  }

  /**
   * Reads all `paths`, including those that `onResult` appends. Stops early and returns false once `shouldStop` returns
   * true.
   * @throws SessionExpiredError, or any other error that is not specific to one node
   */
  readAll(paths: string[], onResult: ResultHandler<T>, shouldStop: () => boolean): Promise<boolean> {
    // The reads of an abandoned call must not remove the paths of this one.
    const pathsInFlight = new Set<string>();
    this.#pathsInFlight = pathsInFlight;
    const abandoned = new AbortController();
    const limits = { signal: abandoned.signal, ...NO_TIMEOUT, ...BULK };
    let sendMore = (): void => undefined;
    const passOn: ResultHandler<T> = (path, reading) => {
      pathsInFlight.delete(path);
      // The paths that the handler appends must not wait for the rest of a batch.
      return onResult(path, reading)?.then(sendMore);
    };
    const readOnce = (path: string): Promise<void> => this.#read(path, limits).then((reading) => passOn(path, reading));
    const readOne = (path: string): Promise<void> =>
      readOnce(path).catch((error) => {
        if (!isTransient(this.#zk, error) || error instanceof SessionExpiredError) throw error;
        // Only a read that has failed pays for a retry loop.
        return retryInSession(this.#zk, async () => (shouldStop() ? undefined : readOnce(path)));
      });
    const readBatch = async (batch: string[]): Promise<unknown> =>
      (await this.#readTogether(batch, limits, passOn, () => true)) || shouldStop() || Promise.all(batch.map(readOne));
    let inFlight = 0;
    return new Promise<boolean>((resolve, reject) => {
      sendMore = (): void => {
        while (paths.length > 0 && !shouldStop()) {
          const canBatch = this.canMultiRead && Math.min(paths.length, this.#maxReads) >= BATCH_NODES;
          const isBatch = canBatch && inFlight + paths.length > MAX_SINGLE_READS;
          const count = isBatch ? BATCH_NODES : 1;
          if (inFlight + count > this.#maxReads) break;
          const next = paths.splice(-count).reverse();
          for (const path of next) pathsInFlight.add(path);
          inFlight += count;
          (isBatch ? readBatch(next) : readOne(next[0] as string)).then(() => {
            inFlight -= count;
            sendMore();
          }, reject);
        }
        if (shouldStop()) resolve(false);
        else if (inFlight === 0) resolve(true);
      };
      sendMore();
    }).finally(() => {
      // The reads that still wait in the client would use the connection for nothing.
      if (inFlight > 0) abandoned.abort();
    });
  }

  #read(path: string, limits: CallOptions): Promise<ReadResult<T> | null> {
    return this.#zk.getData(path, limits).then((node) => this.#resultOf(path, node), resultOfError<T>);
  }

  #resultOf(path: string, { data, stat }: GetDataResult): ReadResult<T> | Promise<ReadResult<T>> {
    const raw = { data, stat, checksum: data === null ? -1 : crc32(data) };
    return this.#codec === undefined ? (raw as ReadResult<T>) : this.#decode(path, raw, this.#codec);
  }

  async #decode(path: string, raw: ReadResult<Buffer | null>, codec: DataCodec<T>): Promise<ReadResult<T>> {
    try {
      return { ...raw, data: await codec.decode(raw.data ?? null, path) };
    } catch (cause) {
      // An empty node that only serves as a parent is not an error.
      if (raw.stat.dataLength === 0) return { ...raw, data: undefined };
      const problem = cause instanceof CodecError ? cause : new CodecError(path, String(cause), { cause });
      return { ...raw, data: undefined, problem };
    }
  }

  /**
   * Returns the names of the children. Returns an empty list if the node is deleted or unreadable, because the read of
   * the node's data already reports both cases.
   */
  async childrenOf(path: string, limits: CallOptions): Promise<string[]> {
    try {
      return (await allChildren(this.#zk, path, limits)).children;
    } catch (error) {
      if (error instanceof NoNodeError || error instanceof NoAuthError) return [];
      throw error;
    }
  }
}
