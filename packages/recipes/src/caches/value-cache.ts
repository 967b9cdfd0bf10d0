/** A cache of which one value matters: it is itself what React, signals and loops want, see Selection. */
import { Cache } from "./cache.ts";
import type { Selection } from "./selection.ts";

export abstract class ValueCache<T, Value> extends Cache<T> implements AsyncIterable<Value> {
  protected abstract choose(): Value;

  readonly #value: Selection<Value> = this.select((cache) => cache.choose());
  /** See Selection. */
  readonly getSnapshot = this.#value.getSnapshot;
  /** See Selection. */
  readonly subscribe = this.#value.subscribe;

  /** The value, and each one that follows; see Selection. */
  values(options?: { signal?: AbortSignal | undefined }): AsyncGenerator<Value, void, undefined> {
    return this.#value.values(options);
  }

  [Symbol.asyncIterator](): AsyncGenerator<Value, void, undefined> {
    return this.values();
  }
}
