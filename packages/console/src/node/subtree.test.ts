import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Child } from "../gateway/nodes.ts";
import { OPEN_ACL, statWith, stubFetch } from "../testing/fixtures.ts";
import { saveAcl } from "./subtree.ts";

/** Simulates a gateway with one znode and these descendants. */
function stubSubtree(t: TestContext, children: readonly Child[]) {
  const requests = stubFetch(t, (url) =>
    Response.json(
      url.startsWith("/v1/children")
        ? { children }
        : url.startsWith("/v1/acl")
          ? { acl: OPEN_ACL }
          : { stat: statWith() },
    ),
  );
  return { requests };
}

test("a recursive ACL change updates children before their parents", async (t) => {
  const { requests } = stubSubtree(t, [{ name: "b" }, { name: "b/c" }]);
  const { czxid } = statWith();
  await saveAcl({ path: "/a", acl: OPEN_ACL, czxid, etag: "*", isRecursive: true, isCancelled: () => false });
  assert.deepEqual(
    requests.filter(({ init }) => init.method === "PUT").map(({ url }) => url),
    ["/v1/acl/a/b/c", "/v1/acl/a/b", "/v1/acl/a"],
  );
});
