import { nearestName } from "../base/index.ts";
import { BertierDetector } from "./bertier.ts";
import { ChenDetector } from "./chen.ts";
import type { FailureDetector, Tuning } from "./failure-detector.ts";
import { FixedTimeout } from "./fixed.ts";
import { HistogramDetector } from "./histogram.ts";
import { PhiDetector } from "./phi.ts";

/** The available failure detectors. */
export const DETECTOR_KINDS = ["fixed", "chen", "bertier", "phi", "histogram"] as const;
export type DetectorKind = (typeof DETECTOR_KINDS)[number];

/** Selects a failure detector and its parameters. See docs/failure-detection.md. */
export interface DetectorChoice extends Partial<Omit<Tuning, "intervalMs">> {
  /** The failure detection algorithm. */
  readonly kind: DetectorKind;
  /** The number of heartbeats that the detector must receive before its verdict is used. Default 10. */
  readonly warmUp?: number;
}

type Parameter = Exclude<keyof DetectorChoice, "kind">;

const DETECTORS: Record<DetectorKind, { Detector: new (tuning: Tuning) => FailureDetector; own: Parameter[] }> = {
  fixed: { Detector: FixedTimeout, own: [] },
  chen: { Detector: ChenDetector, own: ["window"] },
  bertier: { Detector: BertierDetector, own: ["window"] },
  phi: { Detector: PhiDetector, own: ["window", "threshold"] },
  histogram: { Detector: HistogramDetector, own: ["window", "quantile"] },
};

const RANGES: Record<Parameter, { min: number; max: number; isWhole?: true }> = {
  marginMs: { min: 0, max: 3_600_000 },
  warmUp: { min: 1, max: 10_000, isWhole: true },
  window: { min: 1, max: 10_000, isWhole: true },
  threshold: { min: 0.5, max: 100 },
  quantile: { min: 0.5, max: 1 },
};

/**
 * Creates a detector for a peer that sends a heartbeat every `intervalMs`. `choice` must have passed
 * {@link validateDetectorChoice}.
 */
export function makeDetector(choice: DetectorChoice, intervalMs: number): FailureDetector {
  const { kind, marginMs = intervalMs / 2, window = 200, threshold = 8, quantile = 1 } = choice;
  return new DETECTORS[kind].Detector({ intervalMs, marginMs, window, threshold, quantile });
}

/**
 * Validates a detector configuration. Returns undefined if it is valid, or else a phrase that describes the expected
 * value and can follow "write" in an error message.
 */
export function choiceProblem(choice: DetectorChoice): string | undefined {
  const { kind, ...given } = { ...choice };
  if (!DETECTOR_KINDS.includes(kind)) return `one of the kinds ${DETECTOR_KINDS.join(", ")}`;
  const known: string[] = ["marginMs", "warmUp", ...DETECTORS[kind].own];
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    if (!known.includes(name)) return `${nearestName(name, known) ?? known.join(" or ")}: ${kind} has no ${name}`;
    const { min, max, isWhole } = RANGES[name as Parameter];
    const isGood = (isWhole ? Number.isInteger(value) : Number.isFinite(value)) && value >= min && value <= max;
    if (!isGood) return `a ${isWhole ? "whole " : ""}number from ${min} to ${max} for ${name}`;
  }
  return undefined;
}

/** Parses a setting such as `phi` or `phi threshold=10 marginMs=200`. Parameters are separated by spaces or commas. */
export function parseChoice(text: string): { value: DetectorChoice } | { problem: string } {
  const [kind = "", ...words] = text.match(/[^\s,]+/g) ?? [];
  const parameters = words.map((word) => {
    const [name, number] = word.split(/=(.*)/);
    return [name, number ? Number(number) : Number.NaN];
  });
  const value = { kind: kind.toLowerCase(), ...Object.fromEntries(parameters) };
  const problem = choiceProblem(value);
  return problem === undefined ? { value } : { problem };
}
