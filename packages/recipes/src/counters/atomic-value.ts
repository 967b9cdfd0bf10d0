import {
  BadVersionError,
  type Data,
  type DataCodec,
  NoNodeError,
  type Stat,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { NO_TIMEOUT, retryIgnoringNoNode, retryOnConnectionLoss, withDeadline } from "@vivarium/client/internal";
import { bytesOf, encodeFor } from "../core/codec.ts";
import { journalOf } from "../core/journal.ts";
import { withParent } from "../core/parents.ts";
import { watchResults } from "../core/until.ts";
import { WriteBatcher } from "../core/write-batcher.ts";
import { type OptimisticTransaction, transact } from "../transactions/transact.ts";

/** Options for {@link AtomicValue}. */
export interface AtomicValueOptions<T> {
  /** Encodes the value: the client's `text`, `json()` or `schema(…)`, or a custom codec. */
  codec: DataCodec<T>;
  /** The value to use while the node is missing or empty. */
  initial: T;
}

type Change<T> = (current: T) => T;

/** The node's state as last read or written, and the time of that access. */
interface KnownState {
  readonly data: Data;
  readonly version: number;
  readonly atMs: number;
}

/**
 * How long the last read or written state may be reused without a new read. After that, the node could have been
 * re-created with the same version and other data.
 */
const KNOWN_FOR_MS = 10;

/**
 * A value that many processes can update concurrently. Each update is applied exactly once, even if a response is lost.
 *
 * Concurrent updates through one instance are batched into one transaction, which is retried after a conflict. Updates
 * in quick succession reuse the last written value and version, and so take one round trip each.
 *
 * @example
 * const tags = new AtomicValue(zk, "/tags", { codec: json<string[]>(), initial: [] });
 * await tags.update((current) => [...current, "new"]);
 */
export class AtomicValue<T> {
  /** The path of the node that stores the value. */
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #codec: DataCodec<T>;
  readonly #initial: T;
  readonly #changes: WriteBatcher<Change<T>, T>;
  #written: KnownState | undefined;

  /** Sends no request. The node is created by the first update. */
  constructor(zk: ZooKeeper, path: string, { codec, initial }: AtomicValueOptions<T>) {
    this.#zk = zk;
    this.path = path;
    this.#codec = codec;
    this.#initial = initial;
    this.#changes = new WriteBatcher({ write: (changes) => this.#write(changes) });
  }

  /**
   * Returns the current value. It syncs first, so the result includes every write acknowledged to any client.
   * @throws CodecError
   */
  get(options: WaitOptions = {}): Promise<T> {
    const { path } = this;
    const reading = { op: "get", path };
    return withDeadline(this.#zk, options, reading, async (deadline) => {
      const sync = retryOnConnectionLoss(() => this.#zk.sync(path, NO_TIMEOUT));
      const node = retryIgnoringNoNode(() => this.#zk.getData(path, NO_TIMEOUT));
      return this.#decode((await deadline.wait(Promise.all([node, sync])))[0]?.data);
    });
  }

  async #decode(data: Data | undefined): Promise<T> {
    const bytes = bytesOf(data);
    return bytes.length === 0 ? this.#initial : this.#codec.decode(bytes, this.path);
  }

  /**
   * Replaces the value with the result of `change` and returns the new value.
   * @param change May be called more than once, so it must have no side effects.
   * @throws The error of `change`, or CodecError; nothing is written.
   * @throws AbortError, RequestTimeoutError or SessionExpiredError; the update may have been applied
   */
  update(change: Change<T>, options: WaitOptions = {}): Promise<T> {
    const operation = { op: "update", path: this.path };
    return withDeadline(this.#zk, options, operation, (deadline) => this.#changes.add(change, deadline));
  }

  async #write(changes: readonly Change<T>[]): Promise<PromiseSettledResult<T>[]> {
    const knownState = this.#takeLastWritten() ?? (await this.#read());
    const outcomes = knownState === null ? null : await this.#tryFastWrite(knownState, changes);
    if (outcomes !== null) return outcomes;
    const parent = this.path.slice(0, this.path.lastIndexOf("/")) || "/";
    const write = async (tx: OptimisticTransaction): Promise<PromiseSettledResult<T>[]> => {
      const node = await tx.get(this.path);
      const { outcomes, data } = this.#changeAll(changes, await this.#decode(node?.data));
      if (data !== undefined && node === null) tx.create(this.path, data);
      else if (data !== undefined && !isSame(data, node?.data)) tx.set(this.path, data);
      return outcomes;
    };
    return withParent(this.#zk, parent, {}, () => transact(this.#zk, write));
  }

  /** Returns the last written state if it is recent. It is consumed, so that a conflict leads to a fresh read. */
  #takeLastWritten(): KnownState | null {
    const written = this.#written;
    this.#written = undefined;
    return written === undefined || this.#isOld(written) ? null : written;
  }

  #isOld({ atMs }: KnownState): boolean {
    return this.#zk.environment.clock.monotonicMs() - atMs > KNOWN_FOR_MS;
  }

  async #read(): Promise<KnownState | null> {
    const node = await retryIgnoringNoNode(() => this.#zk.getData(this.path, NO_TIMEOUT));
    return node === null ? null : this.#toKnownState(node.data, node.stat);
  }

  #toKnownState(data: Data, { version }: Stat): KnownState {
    return { data, version, atMs: this.#zk.environment.clock.monotonicMs() };
  }

  /**
   * The fast path: one write conditional on the known version. Returns null and writes nothing if that state may be
   * stale.
   */
  async #tryFastWrite(
    knownState: KnownState,
    changes: readonly Change<T>[],
  ): Promise<PromiseSettledResult<T>[] | null> {
    const { path } = this;
    const { version } = knownState;
    const { outcomes, data = knownState.data } = this.#changeAll(changes, await this.#decode(knownState.data));
    // The server treats version -1 as "any version", and a write at version -2 would produce -1.
    if (version === -1 || version === -2 || this.#isOld(knownState)) return null;
    try {
      if (isSame(data, knownState.data)) await journalOf(this.#zk).commit((tx) => tx.check(path, { version }));
      else {
        const results = await journalOf(this.#zk).commit((tx) => tx.setData(path, data, { version }));
        if (results !== null) this.#written = this.#toKnownState(data, results[0]);
      }
      return outcomes;
    } catch (error) {
      if (error instanceof BadVersionError || error instanceof NoNodeError) return null;
      throw error;
    }
  }

  /** Applies the changes in order, skipping those that throw. `data` is undefined if none succeeded. */
  #changeAll(
    changes: readonly Change<T>[],
    before: T,
  ): { outcomes: PromiseSettledResult<T>[]; data: Data | undefined } {
    let value = before;
    let data: Data | undefined;
    const outcomes = changes.map((change): PromiseSettledResult<T> => {
      try {
        const next = change(value);
        data = encodeFor(this.path, this.#codec, next);
        value = next;
        return { status: "fulfilled", value };
      } catch (reason) {
        return { status: "rejected", reason };
      }
    });
    return { outcomes, data };
  }

  /**
   * Sets the value.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  async set(value: T, options?: WaitOptions): Promise<void> {
    await this.update(() => value, options);
  }

  /**
   * Sets the value to `next` if it currently equals `expected`, comparing their encoded bytes.
   * @returns Whether the value matched.
   * @throws The same errors as {@link AtomicValue.update}.
   */
  async compareAndSet(expected: T, next: T, options?: WaitOptions): Promise<boolean> {
    const expectedBytes = bytesOf(encodeFor(this.path, this.#codec, expected));
    let isSame = false;
    await this.update((current) => {
      isSame = expectedBytes.equals(bytesOf(encodeFor(this.path, this.#codec, current)));
      return isSame ? next : current;
    }, options);
    return isSame;
  }

  /**
   * Yields the current value and then each new value. Rapid changes are coalesced. Ends when `signal` is aborted or the
   * loop exits.
   * @throws CodecError, SessionExpiredError
   */
  async *values({ signal }: { signal?: AbortSignal } = {}): AsyncGenerator<T, void, undefined> {
    let lastMzxid: number | undefined;
    const changed = watchResults(this.#zk, { signal }, { op: "values", path: this.path }, async (reader) => {
      const node = (await reader.data(this.path)) ?? ((await reader.stat(this.path)) === null ? MISSING : undefined);
      return node?.stat.mzxid === lastMzxid ? undefined : node;
    });
    for await (const { data, stat } of changed) {
      lastMzxid = stat.mzxid;
      yield await this.#decode(data);
    }
  }
}

/**
 * Whether two data values have the same bytes. Unchanged data is not written, so that watchers are not woken
 * needlessly.
 */
const isSame = (data: Data, before: Data | undefined): boolean => bytesOf(data).equals(bytesOf(before));

const MISSING = { data: null, stat: { mzxid: 0 } };
