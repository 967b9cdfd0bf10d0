/** The tail of the normal distribution as a power of ten, so that it keeps its digits where the probability itself is 0. */

/** Below so many deviations the power series needs few terms, above it the continued fraction. */
const FAR = 3;
const TERMS = 40;

/** −log₁₀ of the chance that a sample lies more than `z` deviations above the mean. */
export function phiOf(z: number): number {
  if (z < 0) return -Math.log1p(-(10 ** -phiOf(-z))) / Math.LN10;
  const logDensity = -(z * z + Math.log(2 * Math.PI)) / 2;
  if (z < FAR) {
    let series = 1;
    for (let n = TERMS; n > 0; n--) series = 1 + (series * z * z) / (2 * n + 1);
    return -Math.log10(0.5 - Math.exp(logDensity) * z * series);
  }
  let fraction = z;
  for (let n = TERMS; n > 0; n--) fraction = z + n / fraction;
  return (Math.log(fraction) - logDensity) / Math.LN10;
}

/** The inverse, for a `phi` up to 200. */
export function deviationsOf(phi: number): number {
  let z = 0;
  for (let step = 16; step > 1e-10; step /= 2) z += phiOf(z) < phi ? step : -step;
  return z;
}
