import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Child, Operation } from "../gateway/nodes.ts";
import { OPEN_ACL, statWith, stubFetch } from "../testing/fixtures.ts";
import { copySubtree, saveAcl, writeAll } from "./subtree.ts";

/** Simulates a gateway with one znode and these descendants. `batches` returns the operations of each multi. */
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
  const batches = (): Operation[][] =>
    requests.filter(({ url }) => url === "/v1/multi").map(({ init }) => JSON.parse(String(init.body)).operations);
  return { requests, batches };
}

const creates = (count: number, text = ""): Operation[] =>
  Array.from({ length: count }, (_, index) => ({ op: "create", path: `/n${index}`, text }));
const ephemeral = { name: "e", stat: statWith({ ephemeralOwner: "0x1" }) };

test("a move creates parents first, then deletes children first at the versions it copied", async (t) => {
  const { batches } = stubSubtree(t, [{ name: "c", text: "1", acl: OPEN_ACL, stat: statWith({ version: 3 }) }]);
  assert.equal(await copySubtree({ from: "/a", to: "/b", moves: true }), 2);
  assert.deepEqual(batches(), [
    [
      { op: "create", path: "/b", acl: OPEN_ACL },
      { op: "create", path: "/b/c", acl: OPEN_ACL, text: "1" },
      { op: "delete", path: "/a/c", version: 3 },
      { op: "delete", path: "/a", version: 0 },
    ],
  ]);
});

test("a copy skips ephemeral descendants", async (t) => {
  const { batches } = stubSubtree(t, [ephemeral]);
  await copySubtree({ from: "/a", to: "/b", moves: false });
  assert.deepEqual(batches(), [[{ op: "create", path: "/b", acl: OPEN_ACL }]]);
});

const blockers: [title: string, child: Child, message: RegExp][] = [
  ["is ephemeral", ephemeral, /\/a\/e is ephemeral/],
  ["is unreadable", { name: "u" }, /\/a\/u is not readable/],
  [
    "has a redacted ACL",
    { name: "r", stat: statWith(), acl: [{ scheme: "digest", id: "anna:x", perms: "r" }] },
    /\/a\/r has an ACL/,
  ],
];
for (const [title, child, message] of blockers) {
  test(`a move writes nothing if a descendant ${title}`, async (t) => {
    const { batches } = stubSubtree(t, [child]);
    await assert.rejects(copySubtree({ from: "/a", to: "/b", moves: true }), message);
    assert.deepEqual(batches(), []);
  });
}

test("batches are limited by count and by size, and an oversized operation is sent alone", async (t) => {
  const { batches } = stubSubtree(t, []);
  await writeAll(creates(501));
  await writeAll(creates(3, "x".repeat(120_000)));
  await writeAll(creates(2, "x".repeat(400_000)));
  assert.deepEqual(
    batches().map(({ length }) => length),
    [500, 1, 2, 1, 1, 1],
  );
});

test("a failure after the first batch reports how many changes were applied", async (t) => {
  let calls = 0;
  stubFetch(t, () => Response.json({ detail: "quota exceeded" }, { status: ++calls === 1 ? 200 : 507 }));
  await assert.rejects(writeAll(creates(600)), { message: "Stopped after 500 of 600 changes: quota exceeded" });
});

test("a recursive ACL change updates children before their parents", async (t) => {
  const { requests } = stubSubtree(t, [{ name: "b" }, { name: "b/c" }]);
  const { czxid } = statWith();
  await saveAcl({ path: "/a", acl: OPEN_ACL, czxid, etag: "*", isRecursive: true, isCancelled: () => false });
  assert.deepEqual(
    requests.filter(({ init }) => init.method === "PUT").map(({ url }) => url),
    ["/v1/acl/a/b/c", "/v1/acl/a/b", "/v1/acl/a"],
  );
});
