import { internalSizes } from "@vivarium/core/base";

/** Work that can be interrupted: each call of `next` performs one slice of a few milliseconds. */
export type Slices<T = void> = Generator<void, T, void>;

/** Whether a slice ends after this many operations. */
export function endsSlice(count: number): boolean {
  return count > 0 && count % internalSizes.txnSliceCount === 0;
}

/** Performs all remaining slices now. `between` is called after each one but the last. */
export function runToEnd<T>(slices: Slices<T>, between?: () => void): T {
  for (;;) {
    const slice = slices.next();
    if (slice.done) return slice.value;
    between?.();
  }
}
