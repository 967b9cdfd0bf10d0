/**
 * The tail probability of the normal distribution, computed as a logarithm so that it stays precise where the
 * probability would underflow.
 */

/**
 * The number of standard deviations at which `phiOf` switches method. The power series converges quickly below it, and
 * the continued fraction above it.
 */
const SERIES_LIMIT = 3;
const TERMS = 40;

/** Returns −log₁₀ of the probability that a sample lies more than `z` standard deviations above the mean. */
export function phiOf(z: number): number {
  if (z < 0) return -Math.log1p(-(10 ** -phiOf(-z))) / Math.LN10;
  const logDensity = -(z * z + Math.log(2 * Math.PI)) / 2;
  if (z < SERIES_LIMIT) {
    let series = 1;
    for (let n = TERMS; n > 0; n--) series = 1 + (series * z * z) / (2 * n + 1);
    return -Math.log10(0.5 - Math.exp(logDensity) * z * series);
  }
  let fraction = z;
  for (let n = TERMS; n > 0; n--) fraction = z + n / fraction;
  return (Math.log(fraction) - logDensity) / Math.LN10;
}

/** The inverse of {@link phiOf}, for `phi` up to 200. */
export function deviationsOf(phi: number): number {
  let z = 0;
  for (let step = 16; step > 1e-10; step /= 2) z += phiOf(z) < phi ? step : -step;
  return z;
}
