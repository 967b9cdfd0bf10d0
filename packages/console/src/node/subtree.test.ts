import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Child } from "../gateway/nodes.ts";
import { OPEN_ACL, statWith, stubFetch } from "../testing/fixtures.ts";
import { deleteSubtrees, saveAcl, summarizeSubtree } from "./subtree.ts";

/** Simulates a gateway with one znode and these descendants. */
function stubSubtree(t: TestContext, children: readonly Child[], unreadable: readonly string[] = []) {
  const requests = stubFetch(t, (url) =>
    Response.json(
      url.startsWith("/v1/children")
        ? { children, unreadable }
        : url.startsWith("/v1/acl")
          ? { acl: OPEN_ACL }
          : { stat: statWith() },
    ),
  );
  return { requests };
}

function saveRecursively(): Promise<number> {
  const { czxid } = statWith();
  return saveAcl({ path: "/a", acl: OPEN_ACL, czxid, etag: "*", isRecursive: true, isCancelled: () => false });
}

test("a recursive ACL change updates children before their parents", async (t) => {
  const { requests } = stubSubtree(t, [{ name: "b" }, { name: "b/c" }]);
  await saveRecursively();
  assert.deepEqual(
    requests.filter(({ init }) => init.method === "PUT").map(({ url }) => url),
    ["/v1/acl/a/b/c", "/v1/acl/a/b", "/v1/acl/a"],
  );
});

test("a recursive ACL change is refused if a part of the subtree cannot be listed", async (t) => {
  const { requests } = stubSubtree(t, [{ name: "b" }], ["b"]);
  await assert.rejects(saveRecursively(), /Nothing was saved.*\/a\/b/);
  assert.ok(requests.every(({ init }) => init.method === "GET"));
});

test("a recursive ACL change continues after a descendant that was deleted meanwhile", async (t) => {
  const requests = stubFetch(t, (url) =>
    url === "/v1/acl/a/lock"
      ? Response.json(
          { code: "NONODE", detail: "No such node." },
          { status: 404, headers: { "content-type": "application/problem+json" } },
        )
      : Response.json({ children: [{ name: "b" }, { name: "lock" }], acl: OPEN_ACL, stat: statWith() }),
  );
  assert.equal(await saveRecursively(), 1);
  assert.equal(requests.at(-1)?.url, "/v1/acl/a");
});

test("a summary is incomplete if a part of the subtree cannot be listed", async (t) => {
  stubSubtree(t, [{ name: "b" }], ["b"]);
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
