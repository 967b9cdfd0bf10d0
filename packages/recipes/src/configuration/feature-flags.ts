import { childPath, type DataCodec, json, NoAuthError, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { checkOptions, copyValue, type OptionNames } from "@vivarium/client/internal";
import { ChildrenCache } from "../caches/index.ts";
import { checkRecipeArguments, describeValue } from "../core/arguments.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";
import { encodeFor } from "../core/codec.ts";
import { isInPercentage } from "../core/hash.ts";
import { JOURNAL_OPTIONS, type JournalOptions } from "../core/journal.ts";
import { NodeWriter, put } from "./node-writer.ts";

/**
 * Options for {@link FeatureFlags}.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
export interface FeatureFlagsOptions extends BackgroundOptions, JournalOptions {}

const OPTIONS: OptionNames<FeatureFlagsOptions> = { onError: true, ...JOURNAL_OPTIONS };

/**
 * The state of a feature flag: on or off for all units, or on for a percentage with exceptions.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
export type FeatureFlag =
  | boolean
  | {
      /** The percentage of units with the feature on, from 0 to 100. Default 0. Raising it only adds units. */
      readonly percent?: number;
      /** Units for which the feature is always on. */
      readonly on?: readonly string[];
      /** Units for which the feature is always off. Takes precedence over `on`. */
      readonly off?: readonly string[];
    };

const codec: DataCodec<FeatureFlag> = {
  encode: (flag) => {
    check(flag);
    return JSON.stringify(flag);
  },
  decode: async (data, path) => {
    const flag = await json().decode(data, path);
    check(flag);
    return flag;
  },
};

const FLAG_FORMAT = 'true, false, or {"percent": 0 to 100, "on": [names], "off": [names]}';

function isFlag(flag: unknown): flag is FeatureFlag {
  if (typeof flag === "boolean") return true;
  if (typeof flag !== "object" || flag === null || Array.isArray(flag)) return false;
  const { percent = 0, on = [], off = [], ...unknownFields } = flag as Record<string, unknown>;
  const isPercent = typeof percent === "number" && percent >= 0 && percent <= 100;
  const areNames = [on, off].every((list) => Array.isArray(list) && list.every((name) => typeof name === "string"));
  return isPercent && areNames && Object.keys(unknownFields).length === 0;
}

function check(flag: unknown): asserts flag is FeatureFlag {
  if (!isFlag(flag)) throw new TypeError(`a flag must be ${FLAG_FORMAT}`);
}

function checkDefaults(defaults: unknown): void {
  if (typeof defaults !== "object" || defaults === null || Array.isArray(defaults)) {
    const expected = 'an object of flags, as in new FeatureFlags(zk, "/flags", { newCheckout: false })';
    throw new TypeError(`FeatureFlags: the defaults are ${describeValue(defaults)}; expected ${expected}`);
  }
  for (const [name, flag] of Object.entries(defaults)) {
    if (!isFlag(flag)) throw new TypeError(`FeatureFlags: the default of "${name}" must be ${FLAG_FORMAT}`);
  }
}

/**
 * Feature flags that can be switched at run time for all users, a percentage of them, or named users.
 *
 * Each flag is a child of `path` that holds `true`, `false`, or JSON such as
 * `{"percent":25,"on":["user-1"],"off":["user-2"]}`. `start` rejects with a `CodecError` if a flag that is listed in the
 * defaults has other data, or with a `NoAuthError` if it cannot be read.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 * @example
 * const flags = await new FeatureFlags(zk, "/flags", { newCheckout: false }).start();
 * await flags.set("newCheckout", { percent: 25 });
 * if (flags.isOn("newCheckout", "user-1")) console.log("new checkout");
 */
export class FeatureFlags<Name extends string = string> extends ChildrenCache<FeatureFlag> {
  readonly #defaults: Readonly<Record<Name, FeatureFlag>>;
  readonly #writer: NodeWriter;

  /**
   * Sends no request; call `start` to load the flags.
   * @param defaults Lists every flag with its state until it is first set.
   * @throws TypeError if an argument is invalid
   */
  constructor(
    zk: ZooKeeper,
    path: string,
    defaults: Readonly<Record<Name, FeatureFlag>>,
    options: FeatureFlagsOptions = {},
  ) {
    checkRecipeArguments("FeatureFlags", zk, path);
    checkDefaults(defaults);
    checkOptions("FeatureFlags", options, OPTIONS);
    // A typo must not switch a feature. Invalid data leaves the flag unchanged and is reported in `problems`.
    super(zk, path, { codec, keepLast: true, onError: options.onError });
    this.#defaults = copyValue({ ...defaults });
    this.#writer = new NodeWriter("FeatureFlags", zk, path, options);
  }

  /**
   * Returns whether a feature is on for a unit, such as a user id. Once the flag is set, the result is the same in
   * every process. Without `unit`, returns true only if the feature is on for all units.
   * @throws TypeError if `name` is not in the defaults, or `unit` is not a string
   */
  isOn(name: Name, unit?: string): boolean {
    this.#checkName(name);
    if (unit !== undefined && typeof unit !== "string") {
      throw new TypeError(`isOn: unit is ${describeValue(unit)}; expected a string, as in isOn("${name}", "user-1")`);
    }
    const flag = this.get(name)?.data ?? this.#defaults[name];
    if (typeof flag === "boolean") return flag;
    const { percent = 0, on = [], off = [] } = flag;
    if (unit === undefined) return percent === 100 && off.length === 0;
    return !off.includes(unit) && (on.includes(unit) || isInPercentage(percent, name, unit));
  }

  /**
   * Sets a flag for all processes. It works whether or not the flags are started.
   * @throws TypeError if `name` is not in the defaults
   * @throws CodecError if `flag` is invalid, NoAuthError or MissingChrootError; nothing is written
   * @throws AbortError, RequestTimeoutError or SessionExpiredError; `mayHaveHappened` is set if the write was in flight
   */
  async set(name: Name, flag: FeatureFlag, options: WaitOptions = {}): Promise<void> {
    this.#checkName(name);
    const path = childPath(this.path, name);
    const data = encodeFor(path, codec, flag);
    await this.#writer.write("set", path, options, (tx) => put(tx, path, data));
  }

  /** @internal */
  protected override startProblem(): Error | undefined {
    const { path, problems } = this;
    // The data of the parent is not used, but an unreadable parent hides every flag.
    const ofParent = problems.get(path);
    if (ofParent instanceof NoAuthError) return ofParent;
    const name = this.names.find((name) => Object.hasOwn(this.#defaults, name) && problems.has(childPath(path, name)));
    return name === undefined ? undefined : problems.get(childPath(path, name));
  }

  #checkName(name: Name): void {
    if (Object.hasOwn(this.#defaults, name)) return;
    throw new TypeError(`unknown flag "${name}"; the known flags are ${Object.keys(this.#defaults).join(", ")}`);
  }
}
