// Settings of failure detectors (docs/failure-detection.md), which Apache ZooKeeper does not have.

import { DETECTOR_KINDS, type DetectorChoice, parseChoice } from "@vivarium/core/failure-detector";
import type { Kind } from "./kinds.ts";
import { optional } from "./setting.ts";

const kind: Kind<DetectorChoice> = { label: `${DETECTOR_KINDS.join(", ")}; then name=number`, parse: parseChoice };

export const detectorSettings = {
  leaderDetector: optional("failureDetector.leader", {
    form: "property",
    kind,
    doc: "Lets a follower or an observer give up a silent leader before syncLimit, for example: phi marginMs=200.",
  }),
  learnerDetector: optional("failureDetector.learners", {
    form: "property",
    kind,
    doc: "Lets a leader give up a silent follower or observer before syncLimit.",
  }),
  connectionDetector: optional("failureDetector.connections", {
    form: "property",
    kind,
    doc: "Closes the connection of a silent client before its session's timeout. The session lives on.",
  }),
  sessionDetector: optional("failureDetector.sessions", {
    form: "property",
    kind,
    doc: "Gives a session whose client is known to pause more than its timeout, up to maxSessionTimeout. Never less.",
  }),
};
