/** Cuts work into pieces that are bounded by number and by bytes, so that each fits one request. */
export interface BatchLimits<T> {
  readonly maxItems: number;
  /** An item that is larger alone gets a batch of its own. */
  readonly maxBytes: number;
  readonly bytesOf: (item: T) => number;
}

/** The items in their order; no batch is empty. */
export function* batches<T>(items: Iterable<T>, { maxItems, maxBytes, bytesOf }: BatchLimits<T>): Generator<T[]> {
  let batch: T[] = [];
  let bytes = 0;
  for (const item of items) {
    const more = bytesOf(item);
    if (batch.length > 0 && (batch.length >= maxItems || bytes + more > maxBytes)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(item);
    bytes += more;
  }
  if (batch.length > 0) yield batch;
}
