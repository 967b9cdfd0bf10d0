import { hostname } from "node:os";
import { CodecError, type Data, type DataCodec, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { NO_TIMEOUT, retryOnConnectionLoss } from "@vivarium/client/internal";
import { ValueCache } from "../caches/index.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";
import { bytesOf, encodeFor } from "../core/codec.ts";
import { isInPercentage } from "../core/hash.ts";
import { type OptimisticTransaction, transact } from "../transactions/transact.ts";

/** Options for {@link Configuration}. */
export interface ConfigurationOptions<T> extends BackgroundOptions {
  /**
   * Encodes and validates the value: `schema(…)` with any Standard Schema validator, `json()`, `text`, or a custom
   * codec.
   */
  codec: DataCodec<T>;
  /** The value to use while the node does not exist. */
  initial: T;
  /** The key that determines whether a rollout applies to `value` in this process. Default: the host name. */
  unit?: string | undefined;
}

/** A gradual rollout in progress. */
export interface Rollout<T> {
  /** The new value. */
  readonly value: T;
  /** The percentage of units that get the new value, from 0 to 100. */
  readonly percent: number;
}

/**
 * A validated configuration value that is shared by all processes and supports gradual rollouts.
 *
 * ```text
 * <path>            the value, encoded by the codec
 * <path>/rollout    a percentage, a space, and the encoded value that is being rolled out
 * ```
 *
 * Both nodes are cached as of one zxid, so no process falls back to the old value when a rollout completes.
 *
 * @example
 * const limits = new Configuration(zk, "/config/limits", {
 *   codec: json<{ connections: number }>(),
 *   initial: { connections: 10 },
 * });
 * await limits.start();
 * await limits.rollOut({ connections: 20 }, { percent: 10 });
 * console.log(limits.value.connections);
 */
export class Configuration<T> extends ValueCache<Rollout<T>, T> {
  readonly #zk: ZooKeeper;
  readonly #options: ConfigurationOptions<T>;

  /** Sends no request; call `start` to load the value. */
  constructor(zk: ZooKeeper, path: string, options: ConfigurationOptions<T>) {
    // Invalid data leaves the value unchanged and is reported in `problems`.
    super(zk, path, 1, { codec: partCodec(path, options.codec), keepLast: true, onError: options.onError });
    this.#zk = zk;
    this.#options = options;
  }

  /** The value for this process. Data that the codec rejects never appears here. */
  get value(): T {
    return this.valueFor(this.#options.unit ?? hostname());
  }

  /** Returns the value for a rollout unit, such as a user id. The result is the same in every process. */
  valueFor(unit: string): T {
    const { rollout } = this;
    if (rollout !== null && isInPercentage(rollout.percent, this.path, unit)) return rollout.value;
    return this.#part(this.path)?.value ?? this.#options.initial;
  }

  /** The rollout in progress, or null. */
  get rollout(): Rollout<T> | null {
    return this.#part(rolloutOf(this.path)) ?? null;
  }

  #part(path: string): Rollout<T> | undefined {
    return this.mirror.nodes.get(path)?.data;
  }

  protected choose(): T {
    return this.value;
  }

  /**
   * Sets the value for all units and ends any rollout.
   * @throws CodecError if the codec rejects the value; nothing is written
   */
  async set(value: T, options?: WaitOptions): Promise<void> {
    const data = this.#encode(value);
    await this.#write(async (tx) => {
      await this.#put(tx, this.path, data);
      const rollout = rolloutOf(this.path);
      if ((await tx.get(rollout)) !== null) tx.delete(rollout);
    }, options);
  }

  /**
   * Rolls out a value to `percent` (0 to 100) of the units, while the others keep the old value. Call it again to raise
   * the percentage, or with 0 to roll back. Call `set` to complete the rollout. Raising the percentage only adds units.
   * @throws RangeError or CodecError for invalid arguments; nothing is written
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
    const parent = this.path.slice(0, this.path.lastIndexOf("/"));
    if (parent !== "") await retryOnConnectionLoss(() => this.#zk.ensurePath(parent, NO_TIMEOUT));
    await transact(this.#zk, work, options);
  }

  #encode(value: T): Data {
    return encodeFor(this.path, this.#options.codec, value);
  }
}

const rolloutOf = (path: string): string => `${path}/rollout`;

/** Returns the codec for both nodes. The main value is represented as a rollout to 100 percent. */
function partCodec<T>(main: string, codec: DataCodec<T>): DataCodec<Rollout<T>> {
  return {
    encode: ({ value }) => codec.encode(value),
    decode: async (data, path) => {
      if (path === main) return { value: await codec.decode(data, path), percent: 100 };
      const end = data?.indexOf(" ") ?? -1;
      const percent = Number(data?.subarray(0, end).toString("latin1") || Number.NaN);
      if (end === -1 || !(percent >= 0 && percent <= 100)) {
        throw new CodecError(
          path,
          'invalid rollout: expected a percentage, a space and the value, such as "10 <value>"',
        );
      }
      return { value: await codec.decode(data?.subarray(end + 1) ?? null, path), percent };
    },
  };
}
