// Settings for failure detectors (docs/operations/failure-detection.md). Apache ZooKeeper has no equivalent.

import { DETECTOR_KINDS, type DetectorChoice, parseDetectorChoice } from "@vivarium/core/failure-detector";
import type { Kind } from "./kinds.ts";
import { optional } from "./setting.ts";

const kind: Kind<DetectorChoice> = {
  label: `${DETECTOR_KINDS.join(", ")}; followed by name=number parameters`,
  parse: parseDetectorChoice,
};

export const detectorSettings = {
  connectionDetector: optional("failureDetector.connections", {
    form: "property",
    kind,
    doc: "Failure detector that closes the connection of an unresponsive client before its session times out. The session stays open. The name=number parameters are experimental.",
    whenToChange: "Set it if the connections of dead clients with long session timeouts use up maxClientCnxns.",
  }),
  sessionDetector: optional("failureDetector.sessions", {
    form: "property",
    kind,
    doc: "Failure detector that extends the session timeout of a client with a history of pauses, up to maxSessionTimeout. It never shortens a timeout. The name=number parameters are experimental.",
    whenToChange: "Set it if clients lose their sessions in recurring pauses, such as garbage collections.",
  }),
};
