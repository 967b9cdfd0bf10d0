import type { Edit } from "@vivarium/test-support/mutants";

/** Limits the in-memory committed log to two transactions instead of at least 500, so that a few writes overflow it. */
export const shortCommittedLog: Edit = {
  file: "zab/committed-log.ts",
  from: "this.#limit = limit;",
  to: "this.#limit = 2;",
};

/** Disables sync from the log on disk, so a learner that is behind the committed log gets a snapshot. */
export const NO_SYNC_FROM_DISK = "snapshotSizeFactor=-1";
