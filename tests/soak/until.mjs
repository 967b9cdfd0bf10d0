import { until as poll } from "@vivarium/test-support/processes";

/** The deadline of every wait, and the session timeout. It is long so that a busy machine does not fail the test. */
export const DEADLINE_MS = 180_000;

/** Polls with that deadline. An error of the probe ends the wait. */
export const until = (what, probe, everyMs = 200) =>
  poll(what, probe, { timeoutMs: DEADLINE_MS, everyMs, retriesErrors: false });
