/**
 * Failure detectors, and the liveness monitors that apply them to ZooKeeper connections. See docs/operations/failure-detection.md.
 */

export { ClientLivenessMonitors } from "./client-liveness-monitors.ts";
export {
  createDetector,
  DETECTOR_KINDS,
  type DetectorChoice,
  type DetectorKind,
  parseDetectorChoice,
  validateDetectorChoice,
} from "./detector-choice.ts";
export type { FailureDetector } from "./failure-detector.ts";
export { LivenessMonitor } from "./liveness-monitor.ts";
