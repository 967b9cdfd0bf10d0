/** Failure detectors, and what puts them to work on ZooKeeper's connections. @see docs/failure-detection.md */
export { choiceProblem, DETECTOR_KINDS, type DetectorChoice, makeDetector, parseChoice } from "./choice.ts";
export { ClientVigils } from "./client-vigils.ts";
export type { FailureDetector } from "./failure-detector.ts";
export { Vigil } from "./vigil.ts";
