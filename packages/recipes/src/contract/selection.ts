/** Selects contract tests with the regular expression in `CONTRACT`. */
import { appendFileSync } from "node:fs";
import process from "node:process";
import { type TestContext, test } from "node:test";

const filter = new RegExp(process.env["CONTRACT"] ?? "");

export const isSelected = (title: string): boolean => filter.test(title);

/** Tells `npm test` that a selected case runs. It fails if a part of the selection runs nothing in any test process. */
export function reportRun(title: string): void {
  const file = process.env["CONTRACT_REPORT"];
  if (file !== undefined) appendFileSync(file, `${JSON.stringify({ script: process.argv[1], title })}\n`);
}

export function testIfSelected(title: string, run: (t: TestContext) => Promise<void>): void {
  if (!isSelected(title)) return;
  test(title, (t) => {
    reportRun(title);
    return run(t);
  });
}
