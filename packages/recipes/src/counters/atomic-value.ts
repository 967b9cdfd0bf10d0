/**
 * A value that many change at once: no change is lost, and none is made twice, though an answer may be (`Journal` tells).
 *
 *   update ─► one transaction: read, all changes that wait, write ─► each caller has its own result
 *                ▲                 │ somebody else wrote meanwhile: again
 *                └─────────────────┘
 *
 * Whoever writes one change after the other need not read: what it wrote a moment ago is still there, or else its version is another
 * one and nothing is written. So that is one round trip a change.
 */
import {
  BadVersionError,
  type Data,
  type DataCodec,
  NoNodeError,
  type Stat,
  type WaitOptions,
  type ZooKeeper,
} from "@vivarium/client";
import { FOREVER, patiently, persist, persistIfThere } from "@vivarium/client/internal";
import { bytesOf, encodeFor } from "../core/codec.ts";
import { withParent } from "../core/container.ts";
import { journalOf } from "../core/journal.ts";
import { Together } from "../core/together.ts";
import { following } from "../core/until.ts";
import { type OptimisticTransaction, transact } from "../transactions/transact.ts";

export interface AtomicValueOptions<T> {
  /** How the value is written: `text`, `json()`, `schema(…)` of the client, or one's own. */
  codec: DataCodec<T>;
  /** The value as long as there is no node, or one without data. */
  initial: T;
}

type Change<T> = (current: T) => T;

/** The node as we read or wrote it, and when. */
interface Known {
  readonly data: Data;
  readonly version: number;
  readonly atMs: number;
}

/** After so long the node may be another one with the same version, whose data we do not know. */
const KNOWN_FOR_MS = 10;

export class AtomicValue<T> {
  readonly path: string;
  readonly #zk: ZooKeeper;
  readonly #codec: DataCodec<T>;
  readonly #initial: T;
  readonly #changes: Together<Change<T>, T>;
  #written: Known | undefined;

  constructor(zk: ZooKeeper, path: string, { codec, initial }: AtomicValueOptions<T>) {
    this.#zk = zk;
    this.path = path;
    this.#codec = codec;
    this.#initial = initial;
    this.#changes = new Together({ write: (changes) => this.#write(changes) });
  }

  /** The value now: nothing that was acknowledged before, to whomever, is missing. @throws CodecError */
  get(options: WaitOptions = {}): Promise<T> {
    const { path } = this;
    const reading = { op: "get", path };
    return patiently(this.#zk, options, reading, async (patience) => {
      const sync = persist(() => this.#zk.sync(path, FOREVER));
      const found = persistIfThere(() => this.#zk.getData(path, FOREVER));
      return this.#decode((await patience.wait(Promise.all([found, sync])))[0]?.data);
    });
  }

  async #decode(data: Data | undefined): Promise<T> {
    const bytes = bytesOf(data);
    return bytes.length === 0 ? this.#initial : this.#codec.decode(bytes, this.path);
  }

  /**
   * Replaces the value by what `change` makes of it, and gives the new one. `change` may be called more than once, and must
   * have no other effects.
   * @throws what `change` throws: then nothing was written; CodecError; after AbortError and RequestTimeoutError, and after the
   *   session's end, it may have been written
   */
  update(change: Change<T>, options: WaitOptions = {}): Promise<T> {
    const wanted = { op: "update", path: this.path };
    return patiently(this.#zk, options, wanted, (patience) => this.#changes.add(change, patience));
  }

  async #write(changes: readonly Change<T>[]): Promise<PromiseSettledResult<T>[]> {
    const known = this.#whatWasWritten() ?? (await this.#read());
    const outcomes = known === null ? null : await this.#writeOver(known, changes);
    if (outcomes !== null) return outcomes;
    const parent = this.path.slice(0, this.path.lastIndexOf("/")) || "/";
    const write = async (tx: OptimisticTransaction): Promise<PromiseSettledResult<T>[]> => {
      const found = await tx.get(this.path);
      const { outcomes, data } = this.#changeAll(changes, await this.#decode(found?.data));
      if (data !== undefined && found === null) tx.create(this.path, data);
      else if (data !== undefined && !isSame(data, found?.data)) tx.set(this.path, data);
      return outcomes;
    };
    return withParent(this.#zk, parent, () => transact(this.#zk, write));
  }

  /** Once: whoever finds that somebody else has written reads. */
  #whatWasWritten(): Known | null {
    const written = this.#written;
    this.#written = undefined;
    return written === undefined || this.#isOld(written) ? null : written;
  }

  #isOld({ atMs }: Known): boolean {
    return this.#zk.ports.clock.monotonicMs() - atMs > KNOWN_FOR_MS;
  }

  async #read(): Promise<Known | null> {
    const found = await persistIfThere(() => this.#zk.getData(this.path, FOREVER));
    return found === null ? null : this.#knownAs(found.data, found.stat);
  }

  #knownAs(data: Data, { version }: Stat): Known {
    return { data, version, atMs: this.#zk.ports.clock.monotonicMs() };
  }

  /** The short way, for a node that is still as it was; null, and nothing written, if that is not certain. */
  async #writeOver(known: Known, changes: readonly Change<T>[]): Promise<PromiseSettledResult<T>[] | null> {
    const { path } = this;
    const { version } = known;
    const { outcomes, data = known.data } = this.#changeAll(changes, await this.#decode(known.data));
    // For a server -1 means any version, and it comes behind -2.
    if (version === -1 || version === -2 || this.#isOld(known)) return null;
    try {
      if (isSame(data, known.data)) await journalOf(this.#zk).commit((tx) => tx.check(path, { version }));
      else {
        const results = await journalOf(this.#zk).commit((tx) => tx.setData(path, data, { version }));
        if (results !== null) this.#written = this.#knownAs(data, results[0]);
      }
      return outcomes;
    } catch (error) {
      if (error instanceof BadVersionError || error instanceof NoNodeError) return null;
      throw error;
    }
  }

  /** One after the other; one that throws changes nothing. No data: nothing is to be written. */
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

  /** @throws as `update` */
  async set(value: T, options?: WaitOptions): Promise<void> {
    await this.update(() => value, options);
  }

  /** Sets `next` if the value is `expected`, by what would be written; false if it is another. @throws as `update` */
  async compareAndSet(expected: T, next: T, options?: WaitOptions): Promise<boolean> {
    const wanted = bytesOf(encodeFor(this.path, this.#codec, expected));
    let isSame = false;
    await this.update((current) => {
      isSame = wanted.equals(bytesOf(encodeFor(this.path, this.#codec, current)));
      return isSame ? next : current;
    }, options);
    return isSame;
  }

  /**
   * The value now, and again after each change; of changes in quick succession only the last. Ends when `signal` fires or the
   * loop is left.
   * @throws CodecError, SessionExpiredError
   */
  async *values({ signal }: { signal?: AbortSignal } = {}): AsyncGenerator<T, void, undefined> {
    let seen: number | undefined;
    const changed = following(this.#zk, signal, { op: "values", path: this.path }, async (now) => {
      const node = (await now.data(this.path)) ?? ((await now.stat(this.path)) === null ? MISSING : undefined);
      return node?.stat.mzxid === seen ? undefined : node;
    });
    for await (const { data, stat } of changed) {
      seen = stat.mzxid;
      yield await this.#decode(data);
    }
  }
}

/** Then nothing is written: who follows the value is not woken for nothing. */
const isSame = (data: Data, before: Data | undefined): boolean => bytesOf(data).equals(bytesOf(before));

const MISSING = { data: null, stat: { mzxid: 0 } };
