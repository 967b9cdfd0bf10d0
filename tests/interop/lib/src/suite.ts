// Options and helpers for the interop suites. `run.mjs` passes the options in the environment variable INTEROP_OPTIONS.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { startApache } from "./apache.ts";
import type { RunResult } from "./command.ts";
import type { ServerKind } from "./prepare-server.ts";
import { startVivarium } from "./vivarium.ts";

interface SuiteOptions {
  readonly suite?: string;
  readonly against?: ServerKind[];
  readonly long?: boolean;
  readonly verbose?: boolean;
  /** Whether `--only` names the suite. */
  readonly isNamed?: boolean;
}

const options: SuiteOptions = JSON.parse(process.env["INTEROP_OPTIONS"] ?? "{}");

/** The functions that start a standalone server, by implementation. */
export const servers = { apache: startApache, vivarium: startVivarium };

/** The implementations to test (`--against`). */
export const against: ServerKind[] = options.against ?? ["apache", "vivarium"];
export const long = options.long ?? false;
export const verbose = options.verbose ?? false;

/** Whether to include a suite's slow tests: with `--long`, or when `--only` names the suite. */
export const includeSlow = long || (options.isNamed ?? false);

/** For files that contain several suites: whether this run is for the named one. */
export const isSelected = (suite: string): boolean => options.suite === undefined || options.suite === suite;

const temporaryDirs: string[] = [];
process.once("exit", () => {
  for (const dir of temporaryDirs) rmSync(dir, { recursive: true, force: true, maxRetries: 3 });
});

/**
 * Creates a temporary directory that is deleted when the suite ends. A `t.after` hook would run before the later hooks
 * that stop the servers in it.
 */
export function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "interop-"));
  temporaryDirs.push(dir);
  return dir;
}

/** Runs a subtest that later steps depend on. Unlike `t.test`, it throws if the subtest fails. */
export async function step(t: TestContext, title: string, action: () => unknown): Promise<void> {
  let hasPassed = false;
  await t.test(title, async () => {
    await action();
    hasPassed = true;
  });
  if (!hasPassed) throw new Error(`step failed: ${title}`);
}

const MAX_PROBLEMS_SHOWN = 20;

/** Fails with a list of the problems, if there are any. */
export function assertNoProblems(problems: readonly string[]): void {
  const hidden = problems.length - MAX_PROBLEMS_SHOWN;
  const lines = [...problems.slice(0, MAX_PROBLEMS_SHOWN), ...(hidden > 0 ? [`and ${hidden} more`] : [])];
  assert.equal(problems.length, 0, lines.join("\n"));
}

/**
 * Reports each `ok <check>` and `FAIL <check> <reason>` line of a client program as a subtest. The program must run at
 * least one check, print its summary and exit with 0.
 */
export async function reportChecks(
  t: TestContext,
  { stdout, stderr, code, signal, timedOut }: RunResult,
): Promise<void> {
  if (verbose) console.log(stdout + stderr);
  const checks = [...stdout.matchAll(/^(ok|FAIL) (.*)$/gm)];
  for (const [, outcome, text = ""] of checks)
    await t.test(text.slice(0, 100), () => assert.ok(outcome === "ok", text));
  const exit = `the program ${timedOut ? "timed out" : `exited with ${code ?? signal}`}: ${stderr.slice(-600)}`;
  assert.ok(code === 0 && /^passed /m.test(stdout), exit);
  assert.notEqual(checks.length, 0, "the program ran no check");
}
