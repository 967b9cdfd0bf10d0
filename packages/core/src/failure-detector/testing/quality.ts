import type { FailureDetector } from "../failure-detector.ts";
import type { Heartbeat } from "./networks.ts";

/** A detector's quality of service on a trace, using the metrics of Chen, Toueg and Aguilera (2002), section 2. */
export interface Quality {
  /** T_D: the mean time from a crash to the suspicion, in the worst case of a crash just after sending a heartbeat. */
  readonly detectionMs: number;
  readonly longestDetectionMs: number;
  /** λ_M: the rate of false suspicions. */
  readonly mistakesPerHour: number;
  /** P_A: the fraction of time during which the sender was trusted. */
  readonly availability: number;
}

export const HOUR_MS = 3_600_000;
/** The number of initial heartbeats that only fill the windows and are not measured. */
const WARM_UP_HEARTBEATS = 1000;

export function qualityOf(detector: Omit<FailureDetector, "suspicion">, heartbeats: readonly Heartbeat[]): Quality {
  let detectionsMs = 0;
  let longestDetectionMs = 0;
  let mistakes = 0;
  let suspectedMs = 0;
  let allMs = 0;
  let isSuspected = false;
  for (const [at, { sequence, sentMs, arrivedMs }] of heartbeats.entries()) {
    detector.heartbeat(arrivedMs, sequence);
    const nextMs = heartbeats[at + 1]?.arrivedMs;
    if (at < WARM_UP_HEARTBEATS || nextMs === undefined) continue;
    const deadlineMs = detector.deadline();
    detectionsMs += deadlineMs - sentMs;
    longestDetectionMs = Math.max(longestDetectionMs, deadlineMs - sentMs);
    // A heartbeat that is already stale on arrival does not end the current mistake, so no new mistake begins.
    const isSameMistake = isSuspected && deadlineMs <= arrivedMs;
    isSuspected = nextMs > deadlineMs;
    if (isSuspected && !isSameMistake) mistakes++;
    if (isSuspected) suspectedMs += nextMs - Math.max(deadlineMs, arrivedMs);
    allMs += nextMs - arrivedMs;
  }
  return {
    detectionMs: detectionsMs / (heartbeats.length - WARM_UP_HEARTBEATS - 1),
    longestDetectionMs,
    mistakesPerHour: (mistakes * HOUR_MS) / allMs,
    availability: 1 - suspectedMs / allMs,
  };
}
