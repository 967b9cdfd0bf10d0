/** How good a detector is on a trace, by the metrics of Chen, Toueg and Aguilera (2002), section 2. */
import type { FailureDetector } from "../failure-detector.ts";
import type { Heartbeat } from "./networks.ts";

export interface Quality {
  /** T_D: from a crash right after a heartbeat was sent, the worst moment, until the suspicion; the mean and the longest. */
  readonly detectionMs: number;
  readonly longestDetectionMs: number;
  /** λ_M: how often the living sender came to be suspected. */
  readonly mistakesPerHour: number;
  /** P_A: the share of the time in which it was trusted. */
  readonly availability: number;
}

export const HOUR_MS = 3_600_000;
/** Heartbeats that only fill the windows. */
const UNJUDGED = 1000;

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
    if (at < UNJUDGED || nextMs === undefined) continue;
    const deadlineMs = detector.deadline();
    detectionsMs += deadlineMs - sentMs;
    longestDetectionMs = Math.max(longestDetectionMs, deadlineMs - sentMs);
    // A heartbeat that is stale when it arrives ends no mistake, and so begins no other.
    const goesOn = isSuspected && deadlineMs <= arrivedMs;
    isSuspected = nextMs > deadlineMs;
    if (isSuspected && !goesOn) mistakes++;
    if (isSuspected) suspectedMs += nextMs - Math.max(deadlineMs, arrivedMs);
    allMs += nextMs - arrivedMs;
  }
  return {
    detectionMs: detectionsMs / (heartbeats.length - UNJUDGED - 1),
    longestDetectionMs,
    mistakesPerHour: (mistakes * HOUR_MS) / allMs,
    availability: 1 - suspectedMs / allMs,
  };
}
