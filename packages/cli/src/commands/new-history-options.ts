// Shared by `vivarium recover` and `vivarium restore`, which both start a new transaction history.

import type { NewHistory, NewHistorySettings } from "@vivarium/server/internal/storage";
import type { CommandLine } from "../command-line.ts";

export function readNewHistorySettings(line: CommandLine): NewHistorySettings {
  return { keepSessions: line.has("keep-sessions"), epochIncrement: line.number("epoch-increment") };
}

export function describeNewHistory({ epoch, clusterId, expiredSessions }: NewHistory): string {
  return `The new history starts at epoch ${epoch} with cluster ID ${clusterId}. Sessions expired: ${expiredSessions}.`;
}
