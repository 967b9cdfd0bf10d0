import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { testIfSelected } from "../selection.ts";
import { type Deployment, expectRejection, runVersionCase, versionCase } from "./deployment.ts";
import { VERSION_CASES } from "./index.ts";

for (const [recipe, cases] of Object.entries(VERSION_CASES)) {
  for (const { differs, settings, run } of cases) {
    for (const order of [settings, [settings[1], settings[0]] as const]) {
      const [from, to] = order.map((setting) => inspect(setting, { breakLength: Number.POSITIVE_INFINITY }));
      testIfSelected(`${recipe} [two versions] ${differs}: from ${from} to ${to}`, () =>
        runVersionCase(recipe, { differs, settings: order, run }),
      );
    }
  }
}

const DEFECTS: [defect: string, expected: RegExp, run: (deployment: Deployment<number>) => unknown][] = [
  ["a call never ends", /no progress/, () => new Promise(() => undefined)],
  ["work does not resume", /no progress/, ({ until }) => until(() => false)],
  ["a call resolves despite the disagreement", /the call resolved/, () => expectRejection(Promise.resolve())],
  ["a rejection omits a value", /does not say '3'/, () => expectRejection(Promise.reject(new Error("2")), "2", "3")],
  ["the disagreement is not reported", /nothing was reported/, ({ old }) => old.expectReports()],
  ["background work ends", /unexpected errors/, ({ next }) => next.keepRunning(() => Promise.reject(new Error()))],
];

for (const [defect, expected, run] of DEFECTS) {
  test(`the check "two versions" fails if ${defect}`, async () => {
    const broken = versionCase<number>("limit", [2, 3], async (deployment) => {
      await run(deployment);
      await deployment.old.leave();
    });
    await assert.rejects(runVersionCase("Semaphore", broken), expected);
  });
}
