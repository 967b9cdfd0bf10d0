import type { MemoryAccounts } from "@vivarium/core/base";
import type { ServerConfig } from "../config/index.ts";
import type { DataTree } from "../tree/index.ts";
import { EventHistory } from "./event-history.ts";
import { OutcomeHistory } from "./outcome-history.ts";

export interface HistoryOptions {
  readonly config: ServerConfig;
  readonly budget: MemoryAccounts;
  readonly stats: { writeHistoryRetentionMs: number };
}

/**
 * Attaches the histories that the extensions record while a tree is exact: its changes for watch replay, and its results
 * for write resolution.
 * @returns the history of results; null if it is disabled
 */
export function attachHistories(tree: DataTree, { config, budget, stats }: HistoryOptions): OutcomeHistory | null {
  if (!config.extensionsEnabled) return null;
  if (config.watchHistoryBytes > 0) {
    const events = new EventHistory({ acls: tree.acls, limitBytes: config.watchHistoryBytes, budget });
    tree.changeRecorder = events;
    tree.exactness.listen(events);
  }
  if (config.writeHistoryBytes === 0) return null;
  const onFilled = (tookMs: number): void => {
    stats.writeHistoryRetentionMs = tookMs;
  };
  return new OutcomeHistory({ tree, limitBytes: config.writeHistoryBytes, budget, onFilled });
}
