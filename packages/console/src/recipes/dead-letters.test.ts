import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { stubFetch } from "../testing/fixtures.ts";
import { BulkRun, DELETE, listDeadLetters, RETRY } from "./dead-letters.ts";

const PATHS = ["/q-dead/a", "/q-dead/b", "/q-dead/c"];
const CODES: Readonly<Record<number, string>> = { 404: "NONODE" };
const taskWith = (signal = new AbortController().signal) => ({ signal, showProgress() {} });

/** Simulates a gateway that responds with these statuses, and then with success. */
function stubStatuses(t: TestContext, statuses: readonly number[], onRequest = () => {}) {
  const pending = [...statuses];
  return stubFetch(t, () => {
    onRequest();
    const status = pending.shift() ?? 200;
    return Response.json({ detail: `Status ${status}.`, code: CODES[status] }, { status });
  });
}

for (const [title, action, statuses, summary, remainingCount] of [
  ["all are retried", RETRY, [], "Retried 3 items.", 0],
  ["the rate limit delays an item", RETRY, [200, 429], "Retried 3 items.", 0],
  [
    "a missing item is no failure",
    RETRY,
    [404],
    "Retried 2 of 3 items. 1 item had already been retried or deleted.",
    0,
  ],
  ["a refused item is skipped", RETRY, [409], "Retried 2 of 3 items.\n1 item could not be retried: Status 409.", 1],
  [
    "an outage stops the run",
    RETRY,
    [200, 503],
    "Retried 1 of 3 items.\nStatus 503. The last request may have succeeded.",
    2,
  ],
  [
    "a refused batch is divided",
    DELETE,
    [403, 200, 403],
    "Deleted 2 of 3 items.\n1 item could not be deleted: Status 403.",
    1,
  ],
] as const) {
  test(`dead letters: ${title}`, async (t) => {
    stubStatuses(t, statuses);
    const bulk = new BulkRun(action, "/q", PATHS);
    const outcome = await bulk.run(taskWith()).catch((error: Error) => error);
    assert.deepEqual(
      [outcome, bulk.remainingCount],
      [remainingCount === 0 ? summary : new Error(summary), remainingCount],
    );
  });
}

test("a cancelled run sends nothing more, and a second call continues in order", async (t) => {
  const stop = new AbortController();
  const requests = stubStatuses(t, [], () => stop.abort());
  const bulk = new BulkRun(RETRY, "/q", PATHS);
  await assert.rejects(bulk.run(taskWith(stop.signal)), { message: "Retried 1 of 3 items.\nCancelled." });
  assert.equal(await bulk.run(taskWith()), "Retried 3 items.");
  assert.deepEqual(
    requests.map(({ url }) => url.at(-1)),
    ["a", "b", "c"],
  );
});

test("only dead letters are listed, oldest first", async (t) => {
  const children = ["dead-0000000002", "notes", "dead-0000000001"].map((name) => ({ name }));
  stubFetch(t, () => Response.json({ children }));
  assert.deepEqual(await listDeadLetters("/d"), ["/d/dead-0000000001", "/d/dead-0000000002"]);
});
