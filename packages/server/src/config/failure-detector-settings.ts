// Settings for failure detectors (docs/operations/failure-detection.md). Apache ZooKeeper has no equivalent.

import { DETECTOR_KINDS, type DetectorChoice, parseDetectorChoice } from "@vivarium/core/failure-detector";
import type { Kind } from "./kinds.ts";
import { optional } from "./setting.ts";

const kind: Kind<DetectorChoice> = {
  label: `${DETECTOR_KINDS.join(", ")}; followed by name=number options`,
  parse: parseDetectorChoice,
};

export const detectorSettings = {
  leaderDetector: optional("failureDetector.leader", {
    form: "property",
    kind,
    doc: "Failure detector with which a follower or observer abandons an unresponsive leader before syncLimit expires. Example: phi marginMs=200.",
  }),
  learnerDetector: optional("failureDetector.learners", {
    form: "property",
    kind,
    doc: "Failure detector with which the leader disconnects an unresponsive follower or observer before syncLimit expires.",
  }),
  connectionDetector: optional("failureDetector.connections", {
    form: "property",
    kind,
    doc: "Failure detector that closes the connection of an unresponsive client before its session times out. The session stays open.",
  }),
  sessionDetector: optional("failureDetector.sessions", {
    form: "property",
    kind,
    doc: "Failure detector that extends the session timeout of a client with a history of pauses, up to maxSessionTimeout. It never shortens a timeout.",
  }),
};
