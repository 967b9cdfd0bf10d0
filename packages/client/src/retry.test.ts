import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, errorName } from "@vivarium/core/protocol";
import { Deadline } from "./deadline.ts";
import { NoAuthError, QuotaExceededError, type RequestError, RequestTimeoutError, ThrottledOpError } from "./errors.ts";
import { NO_TIMEOUT, REPORT_QUOTA, type RetryOptions, retry } from "./retry.ts";
import { type Harness, startHarness } from "./testing/harness.ts";

const { NOAUTH, NOTREADONLY, OK, QUOTAEXCEEDED, SESSIONMOVED, THROTTLEDOP } = ErrorCode;
type Answer = number | "lost";

/** Answers each delete with the next of `answers`, and repeats the last one. */
function answerDeletes({ server }: Harness, answers: readonly Answer[]): void {
  let count = 0;
  server.on("delete", ({ xid }, connection) => {
    const answer = answers[count++] ?? answers.at(-1);
    if (answer === "lost") connection.close();
    else connection.reply(xid, answer);
  });
}

const deletesOf = ({ server }: Harness): number => server.ops.filter((op) => op === "delete").length;

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => "done",
    (error: RequestError) => `${error.name}${error.mayHaveHappened ? ", may have happened" : ""}`,
  );
}

function recordingLogger(warnings: string[]) {
  return { debug() {}, info() {}, warn: (message: string) => void warnings.push(message) };
}

const loops: [answers: Answer[], options: RetryOptions, outcome: string][] = [
  [[THROTTLEDOP, QUOTAEXCEEDED, NOTREADONLY, SESSIONMOVED, "lost", OK], {}, "done"],
  [[THROTTLEDOP, NOAUTH], {}, NoAuthError.name],
  [["lost", THROTTLEDOP, NOAUTH], {}, `${NoAuthError.name}, may have happened`],
  [["lost", QUOTAEXCEEDED], REPORT_QUOTA, `${QuotaExceededError.name}, may have happened`],
  [["lost", NOAUTH], { onUnknownOutcome: "ignore" }, NoAuthError.name],
  [[THROTTLEDOP, "lost"], { onUnknownOutcome: "throw" }, "ConnectionLossError, may have happened"],
  [[NOAUTH, OK], { conflicts: [NoAuthError] }, "done"],
];
for (const [answers, options, outcome] of loops) {
  const names = answers.map((answer) => (answer === "lost" ? answer : errorName(answer))).join(", ");
  test(`the retry loop with [${Object.keys(options)}] and the answers ${names}: ${outcome}`, async () => {
    const harness = await startHarness();
    const { zk, run } = harness;
    answerDeletes(harness, answers);
    const result = outcomeOf(retry(zk, () => zk.delete("/a", NO_TIMEOUT), options));
    await run(10_000);
    assert.deepEqual([await result, deletesOf(harness)], [outcome, answers.length]);
  });
}

test("refusals are retried with backoff until the deadline, whose error names the refusal", async () => {
  const harness = await startHarness();
  const { zk, run } = harness;
  answerDeletes(harness, ["lost", THROTTLEDOP]);
  const deadline = new Deadline(zk, { timeoutMs: 10_000 }, { op: "delete" });
  const failure = deadline.retry((limits) => zk.delete("/a", limits)).catch((error: unknown) => error);
  await run(20_000);
  const error = await failure;
  assert.ok(error instanceof RequestTimeoutError && error.cause instanceof ThrottledOpError && error.mayHaveHappened);
  assert.ok(deletesOf(harness) > 10 && deletesOf(harness) < 30, `${deletesOf(harness)} requests`);
});

test("a write that waits for a quota is reported once, and ends when the client is closed", async () => {
  const warnings: string[] = [];
  const harness = await startHarness({ logger: recordingLogger(warnings) });
  const { zk, run } = harness;
  answerDeletes(harness, [QUOTAEXCEEDED]);
  const result = outcomeOf(retry(zk, () => zk.delete("/a", NO_TIMEOUT)));
  await run(30_000);
  void zk.close();
  await run(5000);
  assert.equal(await result, "ClosedError");
  assert.equal(warnings.filter((warning) => /raise the quota.*QUOTAEXCEEDED in delete \/a/.test(warning)).length, 1);
});

const deletes: [options: object, answers: Answer[], outcome: string, isReported: boolean][] = [
  [{}, [THROTTLEDOP], ThrottledOpError.name, false],
  [{ idempotent: true }, ["lost", THROTTLEDOP, OK], "done", false],
  [{ guaranteed: true }, [THROTTLEDOP, THROTTLEDOP, OK], "done", false],
  [{ guaranteed: true }, [NOTREADONLY, THROTTLEDOP, OK], "NotReadOnlyError, may have happened", false],
  [{ guaranteed: true }, [NOTREADONLY, NOAUTH], "NotReadOnlyError, may have happened", true],
];
for (const [options, answers, outcome, isReported] of deletes) {
  test(`delete with ${JSON.stringify(options)} and the answers ${answers}: ${outcome}`, async () => {
    const warnings: string[] = [];
    const harness = await startHarness({ logger: recordingLogger(warnings) });
    answerDeletes(harness, answers);
    const result = outcomeOf(harness.zk.delete("/a", options));
    await harness.run(5000);
    assert.deepEqual(
      [await result, deletesOf(harness), warnings.some((warning) => warning.startsWith("could not delete /a"))],
      [outcome, answers.length, isReported],
    );
  });
}

test("a long wait for a rate limit slows the retries down, and still ends soon after the client is closed", async () => {
  const harness = await startHarness();
  const { zk, run } = harness;
  answerDeletes(harness, [THROTTLEDOP]);
  let outcome: string | undefined;
  void outcomeOf(retry(zk, () => zk.delete("/a", NO_TIMEOUT))).then((result) => (outcome = result));
  await run(300_000);
  assert.ok(deletesOf(harness) < 100, `${deletesOf(harness)} requests`);
  for (const count = deletesOf(harness); deletesOf(harness) === count; ) await run(1000);
  void zk.close();
  await run(2000);
  assert.equal(outcome, "ClosedError");
});
