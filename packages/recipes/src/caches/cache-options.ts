import type { DataCodec } from "@vivarium/client";
import { checkOptions, type OptionNames } from "@vivarium/client/internal";
import { checkCodec, checkFunction, describeValue } from "../core/arguments.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";

/** Options common to all caches. */
export interface CacheOptions<T> extends BackgroundOptions {
  /** Decodes node data: the client's `text`, `json()` or `schema(…)`, or a custom codec. Default: raw bytes. */
  codec?: DataCodec<T> | undefined;
  /**
   * If true, a node keeps its last valid value when the codec rejects new data. Default false: its data is undefined.
   */
  keepLast?: boolean | undefined;
  /**
   * The most nodes that are read at a time, 1 or more. Default 4,000. Whatever its value, the client limits the bytes
   * that all its caches have in flight, so that pings and other calls do not wait for a load.
   */
  maxReads?: number | undefined;
}

export const CACHE_OPTIONS: OptionNames<CacheOptions<unknown>> = {
  codec: true,
  keepLast: true,
  maxReads: true,
  onError: true,
};

/** @throws TypeError if an option is unknown or invalid */
export function checkCacheOptions<T>(recipe: string, options: CacheOptions<T>): void {
  checkOptions(recipe, options, CACHE_OPTIONS);
  const { codec, keepLast = false, maxReads = 1, onError } = options;
  if (codec !== undefined) checkCodec(recipe, codec);
  if (onError !== undefined) checkFunction(`${recipe}: onError`, onError);
  if (typeof keepLast !== "boolean") {
    throw new TypeError(`${recipe}: keepLast is ${describeValue(keepLast)}; expected true or false`);
  }
  if (!(typeof maxReads === "number" && maxReads >= 1)) {
    throw new TypeError(`${recipe}: maxReads is ${describeValue(maxReads)}; expected 1 or more`);
  }
}
