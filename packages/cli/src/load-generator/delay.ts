/** Interval between progress callbacks. */
const TICK_MS = 100;

/**
 * Resolves after `ms`, and periodically reports the elapsed fraction to `onProgress`.
 *
 * @throws the signal's reason as soon as the signal is aborted
 */
export function delay(
  ms: number,
  signal: AbortSignal,
  onProgress: (fraction: number) => void = () => {},
): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) return reject(signal.reason);
    const startMs = performance.now();
    const ticking = setInterval(() => onProgress(Math.min(1, (performance.now() - startMs) / ms)), TICK_MS);
    const end = (settle: () => void) => () => {
      clearInterval(ticking);
      clearTimeout(timer);
      signal.removeEventListener("abort", aborted);
      settle();
    };
    const aborted = end(() => reject(signal.reason));
    const timer = setTimeout(end(resolve), ms);
    signal.addEventListener("abort", aborted);
  });
}

/** Waits for `promise`. Rejects after `ms`, or when `signal` is aborted. */
export function withTimeout<T>(ms: number, activity: string, signal: AbortSignal, promise: Promise<T>): Promise<T> {
  const abort = new AbortController();
  const timeout = delay(ms, AbortSignal.any([signal, abort.signal])).then(() => {
    throw new Error(`${activity} took more than ${ms / 1000} s`);
  });
  return Promise.race([promise, timeout]).finally(() => abort.abort());
}
