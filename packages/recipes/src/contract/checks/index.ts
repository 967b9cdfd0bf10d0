import assert from "node:assert/strict";
import type { AnyEntry } from "../entry.ts";
import { type Check, runCheck } from "../scenario.ts";
import { testIfSelected } from "../selection.ts";
import { argumentChecks } from "./arguments.ts";
import { methodChecks } from "./methods.ts";
import { TYPICAL_USE_CHECKS } from "./typical-use.ts";

/** Returns all checks of an entry, except those for leaks and progress. */
export function checksOf(entry: AnyEntry): Check[] {
  const checks = [...TYPICAL_USE_CHECKS, ...argumentChecks(entry), ...methodChecks(entry)];
  for (const id of Object.keys(entry.notApplicable ?? {})) {
    assert.ok(
      checks.some((check) => check.id === id),
      `${entry.name} has no check "${id}"`,
    );
  }
  return checks;
}

/** Defines a test for each check that applies, if its title matches the regular expression in `CONTRACT`. */
export function defineTests(entry: AnyEntry, checks: readonly Check[]): void {
  for (const check of checks) {
    const title = `${entry.name} [${check.id}] ${check.title}`;
    if (entry.notApplicable?.[check.id] === undefined) testIfSelected(title, () => runCheck(entry, check));
  }
}
