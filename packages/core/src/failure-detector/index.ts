/**
 * Failure detectors, and the liveness monitors that apply them to ZooKeeper connections. See docs/failure-detection.md.
 */
export { choiceProblem, DETECTOR_KINDS, type DetectorChoice, makeDetector, parseChoice } from "./choice.ts";
export { ClientVigils } from "./client-vigils.ts";
export type { FailureDetector } from "./failure-detector.ts";
export { Vigil } from "./vigil.ts";
