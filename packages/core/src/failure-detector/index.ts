/**
 * Failure detectors, and the liveness monitors that apply them to ZooKeeper connections. See docs/failure-detection.md.
 */
export { validateDetectorChoice, DETECTOR_KINDS, type DetectorChoice, createDetector, parseDetectorChoice } from "./choice.ts";
export { ClientLivenessMonitors } from "./client-vigils.ts";
export type { FailureDetector } from "./failure-detector.ts";
export { LivenessMonitor } from "./vigil.ts";
