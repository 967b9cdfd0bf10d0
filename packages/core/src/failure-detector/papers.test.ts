/**
 * Checks each detector against the results in its paper, on similar traces. benchmarks/detectors/README.md lists the papers.
 * The claims come from quotations and abstracts. Bertier's β and φ are the defaults of other implementations. Chen's mistake
 * rate and the histogram's claim are derived from the detectors' definitions.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createDetector, type DetectorChoice } from "./detector-choice.ts";
import { exponential, LOST, type Network, normal, trace } from "./testing/networks.ts";
import { HOUR_MS, qualityOf } from "./testing/quality.ts";

const seed = 702;

function evaluateOn(network: Network, intervalMs: number) {
  const heartbeats = trace(network, { intervalMs, count: 100_000, seed });
  return (choice: DetectorChoice) => {
    const quality = qualityOf(createDetector({ marginMs: 0, ...choice }, intervalMs), heartbeats);
    return { ...quality, mistakes: (quality.mistakesPerHour * intervalMs) / HOUR_MS };
  };
}

function assertNear(actual: number, expected: number, tolerance: number): void {
  assert.ok(Math.abs(actual / expected - 1) <= tolerance, `expected about ${expected}, got ${actual} (seed ${seed})`);
}

const LOSS = 0.01;
const DELAY_MS = 20;
const onLossyNetwork = evaluateOn((uniform) => () => (uniform() < LOSS ? LOST : exponential(uniform, DELAY_MS)), 1000);
const onLan = evaluateOn((uniform) => () => 30 + 5 * normal(uniform), 100);
const onWan = evaluateOn((uniform) => () => (uniform() < 0.004 ? LOST : 140 + 8 * normal(uniform)), 100);

for (const shiftMs of [40, 80, 500, 1020]) {
  test(`Chen, δ = ${shiftMs} ms: the mistake rate is p_S per heartbeat, and a crash is detected after δ + η`, () => {
    const probabilityNotArrived = (afterMs: number) => LOSS + (1 - LOSS) * Math.exp(-Math.max(0, afterMs) / DELAY_MS);
    // Heartbeat i is due δ after it was sent. A mistake begins then if heartbeat i - 1 has arrived, and no later one has.
    // Their ages are δ + η, δ and δ - η; as δ < 2η, no other has been sent. Delays and losses are independent.
    const expected =
      (1 - probabilityNotArrived(shiftMs + 1000)) *
      probabilityNotArrived(shiftMs) *
      probabilityNotArrived(shiftMs - 1000);
    const { mistakes, detectionMs } = onLossyNetwork({ kind: "chen", window: 32, marginMs: shiftMs - DELAY_MS });
    assertNear(mistakes, expected, 0.12);
    assertNear(detectionMs, shiftMs + 1000, 0.001);
  });
}

test("a fixed timeout adds the longest delay to its detection time, and makes more mistakes than Chen's with the same margin", () => {
  const fixed = onLossyNetwork({ kind: "fixed", marginMs: 40 });
  const chen = onLossyNetwork({ kind: "chen", window: 32, marginMs: 40 });
  // The difference of two exponential delays has a Laplace distribution.
  assertNear(fixed.mistakes, LOSS + Math.exp(-40 / DELAY_MS) / 2, 0.05);
  assert.ok(fixed.mistakes > 1.2 * chen.mistakes);
  assert.ok(fixed.longestDetectionMs > 1040 + 9 * DELAY_MS);
  assert.ok(chen.longestDetectionMs < 1060 + 1.5 * DELAY_MS);
});

for (const threshold of [1, 2, 3]) {
  test(`phi with Φ = ${threshold} is wrong about one heartbeat in ${10 ** threshold}`, () => {
    assertNear(onLan({ kind: "phi", threshold, window: 1000 }).mistakes, 10 ** -threshold, 0.08 * threshold);
  });
}

test("phi makes fewer mistakes with a larger window", () => {
  const rates = [5, 20, 1000].map((window) => onWan({ kind: "phi", threshold: 3, window }).mistakes);
  assert.ok(
    rates.every((rate, at) => rate > (rates[at + 1] ?? 0)),
    `${rates}`,
  );
});

test("Bertier's detector notices a crash sooner than Chen's with a safe margin, makes more mistakes, and is sensitive to packet loss", () => {
  const [bertier, chen] = [onLan({ kind: "bertier" }), onLan({ kind: "chen", marginMs: 30 })];
  // Four mean deviations of a normal error, slightly widened by tracking it with a gain of 0.1.
  assertNear(bertier.detectionMs - 130, 4 * 5 * Math.sqrt(2 / Math.PI) * Math.sqrt(2 / 1.9), 0.02);
  assert.ok(bertier.detectionMs < chen.detectionMs && bertier.mistakes > chen.mistakes);
  assertNear(onWan({ kind: "bertier" }).mistakes - bertier.mistakes, 0.004, 0.2);
});

test("with non-normal delays, the histogram keeps its configured mistake rate and phi does not", () => {
  assertNear(onLossyNetwork({ kind: "histogram", quantile: 0.9, window: 1000 }).mistakes, 0.1, 0.05);
  assertNear(onLossyNetwork({ kind: "histogram", quantile: 1, window: 999 }).mistakes, 0.001, 0.2);
  assert.ok(onLossyNetwork({ kind: "phi", threshold: 3, window: 999 }).mistakes > 0.009);
});
