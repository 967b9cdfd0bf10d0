/**
 * A value that all processes follow, checked by a schema, and changed for a part of them first.
 *
 *   const limits = new Configuration(zk, "/config/limits", { codec: schema(Limits), initial: { connections: 10 } });
 *   await limits.ready();
 *   limits.value.connections
 *
 *   <path>             the value, as the codec writes it
 *   <path>/rollout     another value for some percent; the data of the node is "10 " and the value
 *
 * Both are seen together, as they were at one zxid: when a rollout becomes the value of all, nobody falls back in between.
 */
import { hostname } from "node:os";
import { CodecError, type Data, type DataCodec, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { FOREVER, persist } from "@vivarium/client/internal";
import { ValueCache } from "../caches/index.ts";
import { bytesOf, encodeFor } from "../core/codec.ts";
import { isAmong } from "../core/hash.ts";
import { type OptimisticTransaction, transact } from "../transactions/transact.ts";

export interface ConfigurationOptions<T> {
  /** How the value is written and checked: `schema(…)` with any Standard Schema validator, `json()`, `text`, or one's own. */
  codec: DataCodec<T>;
  /** The value as long as there is no node. */
  initial: T;
  /** Whom `value` is for in a rollout. Default: the host's name. */
  unit?: string | undefined;
}

/** A value that some have, and others not yet. */
export interface Rollout<T> {
  readonly value: T;
  /** 0 to 100. */
  readonly percent: number;
}

export class Configuration<T> extends ValueCache<Rollout<T>, T> {
  readonly #zk: ZooKeeper;
  readonly #options: ConfigurationOptions<T>;

  /** Does nothing yet: `ready` reads it. */
  constructor(zk: ZooKeeper, path: string, options: ConfigurationOptions<T>) {
    // What does not fit the schema changes nothing: `problems` says what is wrong with it.
    super(zk, path, 1, { codec: partCodec(path, options.codec), keepLast: true });
    this.#zk = zk;
    this.#options = options;
  }

  /** The value for this process: always one that the schema accepts. */
  get value(): T {
    return this.valueFor(this.#options.unit ?? hostname());
  }

  /** The value for somebody, a user or a customer perhaps: the same in every process. */
  valueFor(unit: string): T {
    const { rollout } = this;
    if (rollout !== null && isAmong(rollout.percent, this.path, unit)) return rollout.value;
    return this.#part(this.path)?.value ?? this.#options.initial;
  }

  /** What is being rolled out now. */
  get rollout(): Rollout<T> | null {
    return this.#part(rolloutOf(this.path)) ?? null;
  }

  #part(path: string): Rollout<T> | undefined {
    return this.mirror.nodes.get(path)?.data;
  }

  protected choose(): T {
    return this.value;
  }

  /** Sets the value for all, which ends a rollout. @throws CodecError for one that the schema refuses: then nothing was written */
  async set(value: T, options?: WaitOptions): Promise<void> {
    const data = this.#encode(value);
    await this.#write(async (tx) => {
      await this.#put(tx, this.path, data);
      const rollout = rolloutOf(this.path);
      if ((await tx.get(rollout)) !== null) tx.delete(rollout);
    }, options);
  }

  /**
   * Gives a value to so many percent, and keeps the old one for the others. Again with more, until `set` gives it to all; 0 takes it
   * back. Whoever has it at 10 percent has it at 20, too.
   * @throws RangeError, CodecError: then nothing was written
   */
  async rollOut(value: T, { percent, ...options }: { percent: number } & WaitOptions): Promise<void> {
    if (!(percent >= 0 && percent <= 100)) throw new RangeError(`percent is ${percent}; it must be from 0 to 100`);
    const data = Buffer.concat([Buffer.from(`${percent} `), bytesOf(this.#encode(value))]);
    await this.#write(async (tx) => {
      if ((await tx.get(this.path)) === null) tx.create(this.path, this.#encode(this.#options.initial));
      await this.#put(tx, rolloutOf(this.path), data);
    }, options);
  }

  async #put(tx: OptimisticTransaction, path: string, data: Data): Promise<void> {
    if ((await tx.get(path)) === null) tx.create(path, data);
    else tx.set(path, data);
  }

  async #write(work: (tx: OptimisticTransaction) => Promise<void>, options?: WaitOptions): Promise<void> {
    const above = this.path.slice(0, this.path.lastIndexOf("/"));
    if (above !== "") await persist(() => this.#zk.ensurePath(above, FOREVER));
    await transact(this.#zk, work, options);
  }

  #encode(value: T): Data {
    return encodeFor(this.path, this.#options.codec, value);
  }
}

const rolloutOf = (path: string): string => `${path}/rollout`;

/** Of both nodes; what all have is rolled out to 100 percent. */
function partCodec<T>(main: string, codec: DataCodec<T>): DataCodec<Rollout<T>> {
  return {
    encode: ({ value }) => codec.encode(value),
    decode: async (data, path) => {
      if (path === main) return { value: await codec.decode(data, path), percent: 100 };
      const end = data?.indexOf(" ") ?? -1;
      const percent = Number(data?.subarray(0, end).toString("latin1") || Number.NaN);
      if (end === -1 || !(percent >= 0 && percent <= 100)) {
        throw new CodecError(path, 'no rollout: "10 " and the value is expected, with the percentage in front');
      }
      return { value: await codec.decode(data?.subarray(end + 1) ?? null, path), percent };
    },
  };
}
