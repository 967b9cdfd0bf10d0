/** The periods that a warm-up compares. The JVM's is longer, because its throughput rises slowly and in steps. */
export const SPAN_SECONDS = 2;
export const JVM_SPAN_SECONDS = 6;

/**
 * Returns whether the throughput has stopped rising: the mean of the last `span` rates is at most 5% above the mean of
 * the `span` rates before them.
 */
export function hasStoppedRising(rates: readonly number[], span: number): boolean {
  const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
  return rates.length >= 2 * span && sum(rates.slice(-span)) <= 1.05 * sum(rates.slice(-2 * span, -span));
}

/** Repeats the step for at least a second, and returns the steps per second. */
export async function rateOfOneSecond(step: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  let steps = 0;
  for (; performance.now() - startMs < 1000; steps++) await step();
  return (steps * 1000) / (performance.now() - startMs);
}
