import type { WaitOptions } from "@vivarium/client";
import { Cache } from "./cache.ts";
import type { CacheSelection } from "./selection.ts";

/**
 * The base class of caches that expose a single observable value, with the same interface as {@link CacheSelection}.
 *
 * @example
 * const mode: ValueCache<string, string | undefined> = new NodeCache(zk, "/mode", { codec: text });
 * for await (const value of mode) console.log(value);
 */
export abstract class ValueCache<T, Value> extends Cache<T> implements AsyncIterable<Value> {
  /** Computes the value from the current view. */
  protected abstract choose(): Value;

  readonly #value: CacheSelection<Value> = this.select((cache) => cache.choose());
  /** Returns the current value; see {@link CacheSelection.getSnapshot}. */
  readonly getSnapshot = this.#value.getSnapshot;
  /** Registers a listener for changes of the value; see {@link CacheSelection.subscribe}. */
  readonly subscribe = this.#value.subscribe;

  /** Yields the current value and each new one; see {@link CacheSelection.values}. */
  values(options: WaitOptions = {}): AsyncGenerator<Value, void, undefined> {
    return this.#value.values(options);
  }

  /** Calls `values`, for use with `for await`. */
  [Symbol.asyncIterator](): AsyncGenerator<Value, void, undefined> {
    return this.values();
  }
}
