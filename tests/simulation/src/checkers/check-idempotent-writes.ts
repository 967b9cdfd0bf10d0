import type { History, IdempotentWrite } from "../workload/history.ts";
import { IDEMPOTENT_WRITES_ROOT } from "../workload/idempotent-writes.ts";
import type { CommittedHistory } from "./committed-history.ts";
import type { CommittedTxn, Effect } from "./committed-txn.ts";
import { violation } from "./violation.ts";

/**
 * Whether a transaction belongs to a protected or idempotent write (a "safe write" in messages). The other checkers
 * skip these.
 */
export function isIdempotentWriteTxn({ effects }: CommittedTxn): boolean {
  return effects.every(({ path }) => path.startsWith(`${IDEMPOTENT_WRITES_ROOT}/`));
}

/**
 * Checks that each protected or idempotent write is applied at most once, however often it was retried, and at the path
 * returned to the caller.
 */
export function checkIdempotentWrites({ idempotentWrites }: History, committedHistory: CommittedHistory): void {
  const appliedEffects = new Map<string, Effect[]>(idempotentWrites.map(({ data }) => [data, []]));
  for (const { effects } of committedHistory.transactions) {
    for (const effect of effects) if (effect.kind !== "delete") appliedEffects.get(effect.data)?.push(effect);
  }
  for (const write of idempotentWrites) {
    const problem = problemOf(write, appliedEffects.get(write.data) ?? []);
    if (problem === undefined) continue;
    const { index, kind, session, data } = write;
    const message = `safe write #${index} of ${session.name} (${kind}) ${problem}`;
    committedHistory.report(violation("a safe write is applied once", message, session.name, data));
  }
}

function problemOf({ path }: IdempotentWrite, appliedEffects: readonly Effect[]): string | undefined {
  if (appliedEffects.length > 1)
    return `was applied ${appliedEffects.length} times: ${appliedEffects.map((effect) => effect.path).join(", ")}`;
  if (path === null || appliedEffects[0]?.path === path) return undefined;
  return `returned ${path}, but ${appliedEffects[0] === undefined ? "was not applied" : `was applied to ${appliedEffects[0].path}`}`;
}
