import { nearestName } from "../base/index.ts";
import { BertierDetector } from "./bertier.ts";
import { ChenDetector } from "./chen.ts";
import type { DetectorTuning, FailureDetector } from "./failure-detector.ts";
import { FixedTimeout } from "./fixed.ts";
import { HistogramDetector } from "./histogram.ts";
import { PhiDetector } from "./phi.ts";

/** The available failure detectors. */
export const DETECTOR_KINDS = ["fixed", "chen", "bertier", "phi", "histogram"] as const;
/** The name of a failure detection algorithm. */
export type DetectorKind = (typeof DETECTOR_KINDS)[number];

/**
 * Selects a failure detector and its parameters. See docs/operations/failure-detection.md.
 *
 * Experimental: it can change in a minor release; see docs/reference/versioning.md.
 * @experimental
 */
export interface DetectorChoice extends Partial<Omit<DetectorTuning, "intervalMs">> {
  /** The failure detection algorithm. */
  readonly kind: DetectorKind;
  /** The number of heartbeats that the detector must receive before its verdict is used. Default 10. */
  readonly warmUp?: number;
}

type Parameter = Exclude<keyof DetectorChoice, "kind">;

const DETECTORS: Record<
  DetectorKind,
  { Detector: new (tuning: DetectorTuning) => FailureDetector; parameters: Parameter[] }
> = {
  fixed: { Detector: FixedTimeout, parameters: [] },
  chen: { Detector: ChenDetector, parameters: ["window"] },
  bertier: { Detector: BertierDetector, parameters: ["window"] },
  phi: { Detector: PhiDetector, parameters: ["window", "threshold"] },
  histogram: { Detector: HistogramDetector, parameters: ["window", "quantile"] },
};

const RANGES: Record<Parameter, { min: number; max: number; isInteger?: true }> = {
  marginMs: { min: 0, max: 3_600_000 },
  warmUp: { min: 1, max: 10_000, isInteger: true },
  window: { min: 1, max: 10_000, isInteger: true },
  threshold: { min: 0.5, max: 100 },
  quantile: { min: 0.5, max: 1 },
};

/**
 * Creates a detector for a peer that sends a heartbeat every `intervalMs`. `choice` must have passed
 * {@link validateDetectorChoice}.
 */
export function createDetector(choice: DetectorChoice, intervalMs: number): FailureDetector {
  const { kind, marginMs = intervalMs / 2, window = 200, threshold = 8, quantile = 1 } = choice;
  return new DETECTORS[kind].Detector({ intervalMs, marginMs, window, threshold, quantile });
}

/**
 * Validates a detector configuration. Returns undefined if it is valid, or else a phrase that describes the expected
 * value and can follow "write" in an error message.
 */
export function validateDetectorChoice(choice: DetectorChoice): string | undefined {
  const { kind, ...parameterValues } = { ...choice };
  if (!DETECTOR_KINDS.includes(kind)) return `one of the kinds ${DETECTOR_KINDS.join(", ")}`;
  const validNames: string[] = ["marginMs", "warmUp", ...DETECTORS[kind].parameters];
  for (const [name, value] of Object.entries(parameterValues)) {
    if (value === undefined) continue;
    if (!validNames.includes(name))
      return `${nearestName(name, validNames) ?? validNames.join(" or ")}: ${kind} has no ${name}`;
    const { min, max, isInteger } = RANGES[name as Parameter];
    const isValid = (isInteger ? Number.isInteger(value) : Number.isFinite(value)) && value >= min && value <= max;
    if (!isValid) return `a ${isInteger ? "whole " : ""}number from ${min} to ${max} for ${name}`;
  }
  return undefined;
}

/** Parses a setting such as `phi` or `phi threshold=10 marginMs=200`. Parameters are separated by spaces or commas. */
export function parseDetectorChoice(text: string): { value: DetectorChoice } | { problem: string } {
  const [kind = "", ...assignments] = text.match(/[^\s,]+/g) ?? [];
  const parameters = assignments.map((assignment) => {
    const [name, number] = assignment.split(/=(.*)/);
    return [name, number ? Number(number) : Number.NaN];
  });
  const value = { kind: kind.toLowerCase(), ...Object.fromEntries(parameters) };
  const problem = validateDetectorChoice(value);
  return problem === undefined ? { value } : { problem };
}
