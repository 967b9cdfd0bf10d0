import type { Data, DataCodec, GetDataResult, MultiCreateOptions, Stat } from "@vivarium/client";

/**
 * The reads and buffered writes of one attempt of `transact`. Its methods throw a `TypeError` for invalid arguments, or
 * if the callback has already ended.
 *
 * @example
 * await transact(zk, async (tx) => {
 *   if ((await tx.get("/owner")) === null) tx.create("/owner", "worker-1");
 * });
 */
export interface OptimisticTransaction {
  /**
   * Reads a node, or returns null if it does not exist. The commit succeeds only if the node is still unchanged.
   *
   * The result includes this transaction's earlier writes, except creates of sequential nodes. Those writes update
   * only `version` and `dataLength` in the Stat. The other fields are 0 for a node that this transaction creates.
   */
  get(path: string): Promise<GetDataResult | null>;
  /**
   * Reads a node and decodes its data with `options.codec`.
   * @throws CodecError
   */
  get<T>(path: string, options: { codec: DataCodec<T> }): Promise<{ data: T; stat: Stat } | null>;
  /** Adds the creation of a node to the transaction. Its parent must exist, or be created by an earlier write. */
  create(path: string, data?: Data, options?: MultiCreateOptions): void;
  /**
   * Adds the creation of a node whose value is encoded by `options.codec`.
   * @throws CodecError
   */
  create<T>(path: string, value: T, options: MultiCreateOptions & { codec: DataCodec<T> }): void;
  /** Adds a write of a node's data to the transaction. */
  setData(path: string, data: Data): void;
  /**
   * Adds a write of a value that is encoded by `options.codec`.
   * @throws CodecError
   */
  setData<T>(path: string, value: T, options: { codec: DataCodec<T> }): void;
  /** Adds the deletion of a node to the transaction. */
  delete(path: string): void;
}
