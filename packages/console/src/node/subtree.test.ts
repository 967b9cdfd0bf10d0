import assert from "node:assert/strict";
import { test } from "node:test";
import { stubFetch } from "../testing/fixtures.ts";
import { deleteSubtrees, summarizeSubtree } from "./subtree.ts";

test("a summary is incomplete if a part of the subtree cannot be listed", async (t) => {
  stubFetch(t, () => Response.json({ children: [{ name: "b" }], unreadable: ["b"] }));
  assert.deepEqual(await summarizeSubtree("/a", t.signal), { count: 2, first: ["b"], isComplete: false });
});

test("a delete repeats a multi that a server has throttled, and continues with smaller ones", async (t) => {
  const children = Array.from({ length: 519 }, (_, index) => ({ name: `n${index}` }));
  const refusals = [Response.json({ code: "THROTTLEDOP" }, { status: 503 })];
  const requests = stubFetch(t, (url) => (url === "/v1/multi" && refusals.pop()) || Response.json({ children }));
  await deleteSubtrees(["/a"], { signal: new AbortController().signal, showProgress() {} });
  const sizes = requests.slice(1).map(({ init }) => JSON.parse(String(init.body)).operations.length);
  assert.deepEqual(sizes, [500, 500, 10, 10]);
});

test("cancelling a delete ends its wait for a rate limit", async (t) => {
  const stop = new AbortController();
  const requests = stubFetch(t, (url) =>
    Response.json({ children: [{ name: "b" }] }, { status: url === "/v1/multi" ? 429 : 200 }),
  );
  const task = { signal: stop.signal, showProgress: (text: string) => text.includes("rate limit") && stop.abort() };
  await assert.rejects(deleteSubtrees(["/a"], task), { name: "AbortError" });
  assert.equal(requests.length, 2);
});
