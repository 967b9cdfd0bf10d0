import {
  CodecError,
  ConnectionLossError,
  type DataCodec,
  NoAuthError,
  NoNodeError,
  type Stat,
  type ZooKeeper,
} from "@vivarium/client";
import { FOREVER, persist } from "@vivarium/client/internal";
import type { Reading } from "./timeline.ts";

export interface ReaderOptions<T> {
  readonly codec: DataCodec<T> | undefined;
  readonly maxReads: number;
}

/** The placeholder Stat of a node that exists but is not readable. */
const HIDDEN: Stat = {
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

/** Receives each result. If it returns a promise, `readAll` waits for it. */
type Found<T> = (path: string, reading: Reading<T> | null) => Promise<void> | undefined;

/** Reads many nodes concurrently. An invalid or unreadable node does not affect the others. */
export class NodeReader<T> {
  readonly #zk: ZooKeeper;
  readonly #codec: DataCodec<T> | undefined;
  readonly #maxReads: number;

  constructor(zk: ZooKeeper, { codec, maxReads }: ReaderOptions<T>) {
    this.#zk = zk;
    this.#codec = codec;
    this.#maxReads = maxReads;
  }

  /**
   * Reads all `paths`, including those that `found` appends. Stops early and returns false once `shouldStop` returns
   * true.
   * @throws SessionExpiredError, or any other error that is not specific to one node
   */
  readAll(paths: string[], found: Found<T>, isVain: () => boolean): Promise<boolean> {
    return new Promise((resolve, reject) => {
      let underWay = 0;
      const goOn = (): void => {
        // Refill in batches. Sending one request per response would cost a packet each.
        const room = underWay <= this.#maxReads / 2 ? this.#maxReads : 0;
        while (underWay < room && paths.length > 0 && !isVain()) {
          const path = paths.pop() as string;
          underWay++;
          this.#read(path)
            .then((reading) => found(path, reading))
            .then(next, (error) => {
              if (!(error instanceof ConnectionLossError)) return reject(error);
              paths.push(path);
              next();
            });
        }
        if (isVain()) resolve(false);
        else if (underWay === 0) resolve(true);
      };
      const next = (): void => {
        underWay--;
        goOn();
      };
      goOn();
    });
  }

  #read(path: string): Promise<Reading<T> | null> {
    return this.#zk.getData(path, FOREVER).then(
      (reading) => (this.#codec === undefined ? (reading as Reading<T>) : this.#decode(path, reading, this.#codec)),
      (error) => {
        if (error instanceof NoNodeError) return null;
        if (error instanceof NoAuthError) return { data: undefined, stat: HIDDEN, problem: error };
        throw error;
      },
    );
  }

  async #decode(path: string, { data, stat }: Reading<Buffer | null>, codec: DataCodec<T>): Promise<Reading<T>> {
    try {
      return { data: await codec.decode(data ?? null, path), stat };
    } catch (cause) {
      // An empty node that only serves as a parent is not an error.
      if (stat.dataLength === 0) return { data: undefined, stat };
      const problem = cause instanceof CodecError ? cause : new CodecError(path, String(cause), { cause });
      return { data: undefined, stat, problem };
    }
  }

  /**
   * Returns the names of the children, or none if the node is gone or unreadable. Reading the node itself reports that.
   */
  async childrenOf(path: string): Promise<string[]> {
    try {
      return (await persist(() => this.#zk.getChildren(path, FOREVER))).children;
    } catch (error) {
      if (error instanceof NoNodeError || error instanceof NoAuthError) return [];
      throw error;
    }
  }
}
