/** Limits on the number of items and bytes in a batch, so that each batch fits in one request. */
export interface BatchLimits<T> {
  /** A function is asked again for each item, so the limit can change between batches. */
  readonly maxItems: number | (() => number);
  /** An item that exceeds this limit by itself is put in a separate batch. */
  readonly maxBytes: number;
  readonly bytesOf: (item: T) => number;
}

/** Splits `items` into non-empty batches, preserving their order. */
export function* batches<T>(items: Iterable<T>, { maxItems, maxBytes, bytesOf }: BatchLimits<T>): Generator<T[]> {
  let batch: T[] = [];
  let bytes = 0;
  for (const item of items) {
    const itemBytes = bytesOf(item);
    const isFull = batch.length >= (typeof maxItems === "number" ? maxItems : maxItems());
    if (batch.length > 0 && (isFull || bytes + itemBytes > maxBytes)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(item);
    bytes += itemBytes;
  }
  if (batch.length > 0) yield batch;
}
