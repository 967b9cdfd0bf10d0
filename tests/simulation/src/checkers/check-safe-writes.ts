/** The client's safe writes: however often one was sent, it is done once, and where its caller was told. */
import type { History, SafeWrite } from "../workload/history.ts";
import { SAFE } from "../workload/safe-writes.ts";
import type { Committed, Effect } from "./committed.ts";
import type { Truth } from "./truth.ts";
import { violation } from "./violation.ts";

/** Transactions that only this checker judges. */
export function isOfSafeWrites({ effects }: Committed): boolean {
  return effects.every(({ path }) => path.startsWith(`${SAFE}/`));
}

export function checkSafeWrites({ safeWrites }: History, truth: Truth): void {
  const done = new Map<string, Effect[]>(safeWrites.map(({ data }) => [data, []]));
  for (const { effects } of truth.history) {
    for (const effect of effects) if (effect.kind !== "delete") done.get(effect.data)?.push(effect);
  }
  for (const write of safeWrites) {
    const problem = problemOf(write, done.get(write.data) ?? []);
    if (problem === undefined) continue;
    const { index, kind, session, data } = write;
    const what = `safe write #${index} of ${session.name} (${kind}) ${problem}`;
    truth.report(violation("a safe write is done once", what, session.name, data));
  }
}

function problemOf({ path }: SafeWrite, done: readonly Effect[]): string | undefined {
  if (done.length > 1) return `was done ${done.length} times: ${done.map((effect) => effect.path).join(", ")}`;
  if (path === null || done[0]?.path === path) return undefined;
  return `was said to be ${path}, and ${done[0] === undefined ? "was not done" : `is ${done[0].path}`}`;
}
