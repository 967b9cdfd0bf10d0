/** The options and the report that `vivarium recover` and `vivarium restore` share. */
import { MAX_EPOCH } from "@vivarium/core/protocol";
import { DEFAULT_EPOCH_INCREMENT, type NewHistory, type NewHistorySettings } from "@vivarium/server/internal/storage";
import { type CommandLine, type OptionSpec, wholeNumber } from "../command-line.ts";

export const newHistoryOptions: readonly OptionSpec[] = [
  { name: "keep-sessions", doc: "Keep the old sessions and their ephemeral nodes (default: expire them)" },
  { name: "epoch-increment", value: "N", doc: `Add this to the epoch (default: ${DEFAULT_EPOCH_INCREMENT})` },
];

/** @throws UsageError */
export function readNewHistorySettings(line: CommandLine): NewHistorySettings {
  return {
    keepSessions: line.has("keep-sessions"),
    epochIncrement: wholeNumber(line, {
      name: "epoch-increment",
      from: 1,
      to: MAX_EPOCH,
      otherwise: DEFAULT_EPOCH_INCREMENT,
    }),
  };
}

export function describeNewHistory({ epoch, clusterId, expiredSessions }: NewHistory): string {
  return `The new history starts at epoch ${epoch} with cluster ID ${clusterId}. Sessions expired: ${expiredSessions}.`;
}
