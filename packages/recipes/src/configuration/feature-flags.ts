import { childPath, type DataCodec, json, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { ChildrenCache } from "../caches/index.ts";
import { isInPercentage } from "../core/hash.ts";
import { AtomicValue } from "../counters/atomic-value.ts";

/** The state of a feature flag: on or off for all units, or on for a percentage with exceptions. */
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

function check(flag: unknown): asserts flag is FeatureFlag {
  if (typeof flag === "boolean") return;
  const { percent = 0, on = [], off = [] } = (flag ?? { percent: Number.NaN }) as Record<string, unknown>;
  const isPercent = typeof percent === "number" && percent >= 0 && percent <= 100;
  const areNames = [on, off].every((list) => Array.isArray(list) && list.every((name) => typeof name === "string"));
  if (typeof flag !== "object" || !isPercent || !areNames) {
    throw new TypeError('a flag must be true, false, or {"percent": 0 to 100, "on": [names], "off": [names]}');
  }
}

/**
 * Feature flags that can be switched at run time for all users, a percentage of them, or named users.
 *
 * Each flag is a child of `path` that holds `true`, `false`, or JSON such as
 * `{"percent":25,"on":["user-1"],"off":["user-2"]}`.
 *
 * @example
 * const flags = await new FeatureFlags(zk, "/flags", { newCheckout: false }).start();
 * await flags.set("newCheckout", { percent: 25 });
 * if (flags.isOn("newCheckout", "user-1")) console.log("new checkout");
 */
export class FeatureFlags<Name extends string = string> extends ChildrenCache<FeatureFlag> {
  readonly #zk: ZooKeeper;
  readonly #defaults: Readonly<Record<Name, FeatureFlag>>;

  /**
   * Sends no request; call `start` to load the flags. `defaults` lists every flag with its state until it is first set.
   */
  constructor(zk: ZooKeeper, path: string, defaults: Readonly<Record<Name, FeatureFlag>>) {
    // A typo must not switch a feature. Invalid data leaves the flag unchanged and is reported in `problems`.
    super(zk, path, { codec, keepLast: true });
    this.#zk = zk;
    this.#defaults = defaults;
  }

  /**
   * Returns whether a feature is on for a unit, such as a user id. The result is the same in every process. Without
   * `unit`, returns true only if the feature is on for all units.
   * @throws TypeError if `name` is not in the defaults
   */
  isOn(name: Name, unit?: string): boolean {
    const byDefault = this.#defaults[name];
    if (byDefault === undefined) {
      throw new TypeError(`unknown flag "${name}"; the known flags are ${Object.keys(this.#defaults).join(", ")}`);
    }
    const flag = this.get(name)?.data ?? byDefault;
    if (typeof flag === "boolean") return flag;
    const { percent = 0, on = [], off = [] } = flag;
    if (unit === undefined) return percent === 100 && off.length === 0;
    return !off.includes(unit) && (on.includes(unit) || isInPercentage(percent, name, unit));
  }

  /**
   * Sets a flag for all processes.
   * @throws CodecError if `flag` is invalid; nothing is written
   */
  async set(name: Name, flag: FeatureFlag, options?: WaitOptions): Promise<void> {
    await new AtomicValue<FeatureFlag>(this.#zk, childPath(this.path, name), { codec, initial: false }).set(
      flag,
      options,
    );
  }
}
