import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Child } from "../gateway/nodes.ts";
import { OPEN_ACL, statWith, stubFetch } from "../testing/fixtures.ts";
import { saveAcl } from "./save-acl.ts";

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

const saveRecursively = () =>
  saveAcl({ path: "/a", acl: OPEN_ACL, etag: "*", isRecursive: true, isCancelled: () => false });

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
  assert.equal((await saveRecursively()).descendants, 1);
  assert.equal(requests.at(-1)?.url, "/v1/acl/a");
});
