/**
 * Features that can be switched without a release: for all, for some percent, or for certain users.
 *
 *   const flags = new FeatureFlags(zk, "/flags", { newCheckout: false, darkMode: true });
 *   await flags.ready();
 *   if (flags.isOn("newCheckout", user.id)) …
 *
 *   <path>/newCheckout      true, false, or {"percent":25,"on":["user-1"],"off":["user-2"]}
 */

import { childPath, type DataCodec, json, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { ChildrenCache } from "../caches/index.ts";
import { isAmong } from "../core/hash.ts";
import { AtomicValue } from "../counters/atomic-value.ts";

/** For all or for nobody; or for so many percent, with exceptions. */
export type Flag =
  | boolean
  | {
      /** 0 to 100; default 0. Whoever is in at 10 is in at 20. */
      readonly percent?: number;
      /** Always on for these. */
      readonly on?: readonly string[];
      /** Always off for these, which counts more. */
      readonly off?: readonly string[];
    };

const codec: DataCodec<Flag> = {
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

function check(flag: unknown): asserts flag is Flag {
  if (typeof flag === "boolean") return;
  const { percent = 0, on = [], off = [] } = (flag ?? { percent: Number.NaN }) as Record<string, unknown>;
  const isPercent = typeof percent === "number" && percent >= 0 && percent <= 100;
  const areNames = [on, off].every((list) => Array.isArray(list) && list.every((name) => typeof name === "string"));
  if (typeof flag !== "object" || !isPercent || !areNames) {
    throw new TypeError('a flag is true, false, or {"percent": 0 to 100, "on": [names], "off": [names]}');
  }
}

export class FeatureFlags<Name extends string = string> extends ChildrenCache<Flag> {
  readonly #zk: ZooKeeper;
  readonly #defaults: Readonly<Record<Name, Flag>>;

  /** Does nothing yet. `defaults` names all flags, and says what they are as long as nobody has set them. */
  constructor(zk: ZooKeeper, path: string, defaults: Readonly<Record<Name, Flag>>) {
    // A slip of the pen must not switch a feature: the flag stays as it was, and `problems` says why.
    super(zk, path, { codec, keepLast: true });
    this.#zk = zk;
    this.#defaults = defaults;
  }

  /** Whether a feature is on for somebody: the same answer in every process. Without `unit` only what is on for all is on. */
  isOn(name: Name, unit?: string): boolean {
    const byDefault = this.#defaults[name];
    if (byDefault === undefined) {
      throw new TypeError(`there is no flag "${name}"; there are ${Object.keys(this.#defaults).join(", ")}`);
    }
    const flag = this.get(name)?.data ?? byDefault;
    if (typeof flag === "boolean") return flag;
    const { percent = 0, on = [], off = [] } = flag;
    if (unit === undefined) return percent === 100 && off.length === 0;
    return !off.includes(unit) && (on.includes(unit) || isAmong(percent, name, unit));
  }

  /** Sets a flag for everybody who follows it. @throws CodecError for what is no flag: then nothing was written */
  async set(name: Name, flag: Flag, options?: WaitOptions): Promise<void> {
    await new AtomicValue<Flag>(this.#zk, childPath(this.path, name), { codec, initial: false }).set(flag, options);
  }
}
