/** Checks that what a write reports is true: success means applied, and an error without `mayHaveHappened` means not. */
import { RequestError, type WaitOptions } from "@vivarium/client";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import type { RecipeTestContext } from "./recipe-test-types.ts";
import { withinDeadline } from "./waiting.ts";

type Outcome = "attempted" | "applied" | "refused";

/** Makes the write named `id` with a deadline, and records that it was attempted and what it reported. */
export async function recordOutcome<T>(
  context: RecipeTestContext,
  id: string,
  write: (options: WaitOptions) => Promise<T>,
  timeoutMs?: number,
): Promise<T> {
  const record = (outcome: Outcome): void => context.recordResult(`${outcome} ${id}`);
  record("attempted");
  try {
    const result = await withinDeadline(context, write, timeoutMs);
    record("applied");
    return result;
  } catch (error) {
    if (error instanceof RequestError && !error.mayHaveHappened) record("refused");
    throw error;
  }
}

/** Returns the ids of the writes with the given outcome. */
export function idsWith(outcome: Outcome, results: ReadonlySet<string>): string[] {
  return [...results]
    .filter((entry) => entry.startsWith(`${outcome} `))
    .map((entry) => entry.slice(outcome.length + 1));
}

/** Compares the recorded outcomes with `applied`, the ids of the writes in the committed history. */
export function checkOutcomes(
  { report }: CommittedHistory,
  results: ReadonlySet<string>,
  { path, applied }: { readonly path: string; readonly applied: ReadonlySet<string> },
): void {
  for (const id of idsWith("applied", results)) {
    if (!applied.has(id)) report(violation("no change is lost", `${id} succeeded, but is not in the history`, path));
  }
  for (const id of idsWith("refused", results)) {
    const message = `${id} failed without mayHaveHappened, but is in the history`;
    if (applied.has(id)) report(violation("a refused write is not applied", message, path));
  }
}
