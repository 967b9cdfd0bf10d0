import type { History, SafeWrite } from "../workload/history.ts";
import { SAFE } from "../workload/safe-writes.ts";
import type { CommittedTxn, Effect } from "./committed.ts";
import type { CommittedHistory } from "./committed-history.ts";
import { violation } from "./violation.ts";

/**
 * Whether a transaction belongs to a protected or idempotent write (a "safe write" in messages). The other checkers
 * skip these.
 */
export function isSafeWriteTxn({ effects }: CommittedTxn): boolean {
  return effects.every(({ path }) => path.startsWith(`${SAFE}/`));
}

/**
 * Checks that each protected or idempotent write is applied at most once, however often it was retried, and at the path
 * returned to the caller.
 */
export function checkSafeWrites({ safeWrites }: History, committedHistory: CommittedHistory): void {
  const done = new Map<string, Effect[]>(safeWrites.map(({ data }) => [data, []]));
  for (const { effects } of committedHistory.transactions) {
    for (const effect of effects) if (effect.kind !== "delete") done.get(effect.data)?.push(effect);
  }
  for (const write of safeWrites) {
    const problem = problemOf(write, done.get(write.data) ?? []);
    if (problem === undefined) continue;
    const { index, kind, session, data } = write;
    const what = `safe write #${index} of ${session.name} (${kind}) ${problem}`;
    committedHistory.report(violation("a safe write is applied once", what, session.name, data));
  }
}

function problemOf({ path }: SafeWrite, done: readonly Effect[]): string | undefined {
  if (done.length > 1) return `was applied ${done.length} times: ${done.map((effect) => effect.path).join(", ")}`;
  if (path === null || done[0]?.path === path) return undefined;
  return `returned ${path}, but ${done[0] === undefined ? "was not applied" : `was applied to ${done[0].path}`}`;
}
