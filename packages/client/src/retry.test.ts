import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, errorName } from "@vivarium/core/protocol";
import { Deadline } from "./deadline.ts";
import { NoAuthError, QuotaExceededError, type RequestError, RequestTimeoutError, ThrottledOpError } from "./errors.ts";
import { NO_TIMEOUT, REPORT_QUOTA, type RetryOptions, retry } from "./retry.ts";
import { type Harness, startHarness } from "./testing/harness.ts";

const { NOAUTH, NOTREADONLY, OK, QUOTAEXCEEDED, SESSIONMOVED, THROTTLEDOP } = ErrorCode;
type Answer = number | "lost" | "none";

/** Answers each delete with the next of `answers`, and repeats the last one. */
function answerDeletes({ server }: Harness, answers: readonly Answer[]): void {
  let count = 0;
  server.on("delete", ({ xid }, connection) => {
    const answer = answers[count++] ?? answers.at(-1);
    if (answer === "lost") connection.close();
    else if (answer !== "none") connection.reply(xid, answer);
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
  const names = answers.map((answer) => (typeof answer === "string" ? answer : errorName(answer))).join(", ");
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

type TimedCall = (zk: Harness["zk"], deadline: Deadline) => Promise<unknown>;
const retriedDelete: TimedCall = (zk, deadline) => deadline.retry((limits) => zk.delete("/a", limits));

const timeouts: [when: string, answers: Answer[], call: TimedCall, cause: string | undefined][] = [
  ["while a retry is in flight", [QUOTAEXCEEDED, "none"], retriedDelete, QuotaExceededError.name],
  [
    "while a retry that cannot be cancelled is in flight",
    [THROTTLEDOP, QUOTAEXCEEDED, "none"],
    (zk, deadline) => deadline.wait(retry(zk, () => zk.delete("/a", NO_TIMEOUT), { deadline })),
    QuotaExceededError.name,
  ],
  [
    "while the retry of an idempotent write is in flight",
    [THROTTLEDOP, "none"],
    (zk) => zk.delete("/a", { idempotent: true, timeoutMs: 1000 }),
    ThrottledOpError.name,
  ],
  [
    "after one of two refused requests has succeeded",
    [THROTTLEDOP, QUOTAEXCEEDED, OK, "none"],
    (zk, deadline) => deadline.wait(Promise.all([retriedDelete(zk, deadline), retriedDelete(zk, deadline)])),
    QuotaExceededError.name,
  ],
  [
    "after the refused request has succeeded",
    [QUOTAEXCEEDED, OK],
    (zk, deadline) => retriedDelete(zk, deadline).then(() => deadline.sleep(5000)),
    undefined,
  ],
  ["without a refusal", ["none"], retriedDelete, undefined],
];
for (const [when, answers, call, cause] of timeouts) {
  test(`the cause of a timeout ${when} is ${cause}`, async () => {
    const harness = await startHarness();
    answerDeletes(harness, answers);
    const deadline = new Deadline(harness.zk, { timeoutMs: 1000 }, { op: "delete" });
    const names = call(harness.zk, deadline).catch((error) => [error.name, error.cause?.name]);
    await harness.run(2000);
    assert.deepEqual(await names, [RequestTimeoutError.name, cause]);
  });
}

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
  for (const count = deletesOf(harness); deletesOf(harness) === count;) await run(1000);
  void zk.close();
  await run(2000);
  assert.equal(outcome, "ClosedError");
});
