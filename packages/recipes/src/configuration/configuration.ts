import { hostname } from "node:os";
import { CodecError, childPath, type Data, type DataCodec, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { checkOptions, copyValue, type OptionNames, WAIT_OPTIONS } from "@vivarium/client/internal";
import { ValueCache } from "../caches/index.ts";
import { checkCodec, checkRecipeArguments, describeValue } from "../core/arguments.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";
import { bytesOf, encodeFor } from "../core/codec.ts";
import { isInPercentage } from "../core/hash.ts";
import { JOURNAL_OPTIONS, type JournalOptions } from "../core/journal.ts";
import { NodeWriter, put } from "./node-writer.ts";

/** Options for {@link Configuration}. */
export interface ConfigurationOptions<T> extends BackgroundOptions, JournalOptions {
  /**
   * Encodes and validates the value: `schema(…)` with any Standard Schema validator, or a custom codec. `json()`
   * accepts any JSON, and `text` any text.
   */
  codec: DataCodec<T>;
  /** The value to use while the node is missing or empty. */
  initial: T;
  /**
   * The key that determines whether a rollout applies to `value` in this process. Default: the host name.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   */
  unit?: string | undefined;
}

const OPTIONS: OptionNames<ConfigurationOptions<unknown>> = {
  codec: true,
  initial: true,
  unit: true,
  onError: true,
  ...JOURNAL_OPTIONS,
};

/**
 * A gradual rollout in progress.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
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
 * `start` rejects with a `CodecError` if the codec rejects the stored value, or with a `NoAuthError` if it cannot be read.
 * It can be called again after `set` has replaced that value. Once started, a configuration keeps its last valid value.
 *
 * @example
 * declare const limitsSchema: StandardSchema<unknown, { connections: number }>; // From Zod or Valibot, for example.
 * const limits = new Configuration(zk, "/config/limits", {
 *   codec: schema(limitsSchema),
 *   initial: { connections: 10 },
 * });
 * await limits.start();
 * await limits.rollOut({ connections: 20 }, { percent: 10 });
 * console.log(limits.value.connections);
 */
export class Configuration<T> extends ValueCache<Rollout<T>, T> {
  readonly #options: ConfigurationOptions<T>;
  readonly #unit: string;
  readonly #writer: NodeWriter;

  /**
   * Sends no request; call `start` to load the value.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, options: ConfigurationOptions<T>) {
    checkRecipeArguments("Configuration", zk, path);
    checkConfigurationOptions(options);
    // Invalid data leaves the value unchanged and is reported in `problems`.
    super(zk, path, 1, { codec: partCodec(path, options.codec), keepLast: true, onError: options.onError });
    this.#options = { ...options, initial: copyValue(options.initial) };
    this.#unit = options.unit ?? hostname();
    this.#writer = new NodeWriter("Configuration", zk, path, options);
  }

  /** The value for this process. Data that the codec rejects never appears here. */
  get value(): T {
    return this.valueFor(this.#unit);
  }

  /**
   * Returns the value for a rollout unit, such as a user id. The result is the same in every process.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   * @throws TypeError if `unit` is not a string
   */
  valueFor(unit: string): T {
    if (typeof unit !== "string") throw new TypeError(`valueFor: unit is ${describeValue(unit)}; expected a string`);
    const { rollout } = this;
    if (rollout !== null && isInPercentage(rollout.percent, this.path, unit)) return rollout.value;
    const main = this.#part(this.path);
    return main === undefined ? this.#options.initial : main.value;
  }

  /**
   * The rollout in progress, or null.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   */
  get rollout(): Rollout<T> | null {
    return this.#part(rolloutOf(this.path)) ?? null;
  }

  #part(path: string): Rollout<T> | undefined {
    return this.mirror.nodes.get(path)?.data;
  }

  protected override includes(path: string): boolean {
    return path === rolloutOf(this.path);
  }

  /** An invalid rollout does not count, because the stored value can serve in its place. @internal */
  protected override startProblem(): Error | undefined {
    return this.problems.get(this.path);
  }

  protected choose(): T {
    return this.value;
  }

  /**
   * Sets the value for all units and ends any rollout. It works whether or not the configuration is started.
   * @throws CodecError if the codec rejects the value, NoAuthError or MissingChrootError; nothing is written
   * @throws AbortError, RequestTimeoutError or SessionExpiredError; `mayHaveHappened` is set if the write was in flight
   */
  async set(value: T, options: WaitOptions = {}): Promise<void> {
    const { path } = this;
    const data = this.#encode(value);
    await this.#writer.write("set", path, options, async (tx) => {
      if ((await tx.get(path)) === null) return tx.create(path, data);
      tx.setData(path, data);
      const rollout = rolloutOf(path);
      if ((await tx.get(rollout)) !== null) tx.delete(rollout);
    });
  }

  /**
   * Rolls out a value to `percent` (0 to 100) of the units, while the others keep the old value. Call it again to raise
   * the percentage, or with 0 to roll back. Call `set` to complete the rollout. Raising the percentage only adds units.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   * @throws TypeError if `percent` is not a number, RangeError if it is out of range, or the same errors as `set`
   */
  async rollOut(value: T, options: { percent: number } & WaitOptions): Promise<void> {
    checkOptions("rollOut", options, { percent: true, ...WAIT_OPTIONS });
    const { percent, ...waitOptions } = options;
    const problem = `rollOut: percent is ${describeValue(percent)}; expected 0 to 100, as in { percent: 10 }`;
    if (typeof percent !== "number") throw new TypeError(problem);
    if (!(percent >= 0 && percent <= 100)) throw new RangeError(problem);
    const { path } = this;
    const data = Buffer.concat([Buffer.from(`${percent} `), bytesOf(this.#encode(value))]);
    await this.#writer.write("rollOut", path, waitOptions, async (tx) => {
      if ((await tx.get(path)) === null) tx.create(path, this.#encode(this.#options.initial));
      await put(tx, rolloutOf(path), data);
    });
  }

  #encode(value: T): Data {
    return encodeFor(this.path, this.#options.codec, value);
  }
}

const rolloutOf = (path: string): string => childPath(path, "rollout");

function checkConfigurationOptions<T>(options: ConfigurationOptions<T>): void {
  checkOptions("Configuration", options, OPTIONS);
  checkCodec("Configuration", options.codec);
  if (!("initial" in options)) {
    throw new TypeError("Configuration: initial is missing; expected a value, as in { codec: json(), initial: {} }");
  }
  if (options.unit !== undefined && typeof options.unit !== "string") {
    throw new TypeError(`Configuration: unit is ${describeValue(options.unit)}; expected a string`);
  }
}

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
