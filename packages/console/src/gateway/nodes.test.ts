import assert from "node:assert/strict";
import { test } from "node:test";
import { OPEN_ACL, stubFetch } from "../testing/fixtures.ts";
import { bytesOf, createNode, deleteNode, encodeData, listNames, listPages } from "./nodes.ts";

const newNode = {
  bytes: new Uint8Array(),
  kind: "persistent",
  ttlMs: undefined,
  acl: OPEN_ACL,
  missingParents: [],
} as const;

test("null, empty, BOM-prefixed and large binary data round-trip through JSON", () => {
  const large = Uint8Array.from({ length: 300_000 }, (_, index) => index % 251);
  for (const bytes of [null, new Uint8Array(), Uint8Array.of(0xef, 0xbb, 0xbf, 65), large]) {
    assert.deepEqual(bytesOf(encodeData(bytes)), bytes);
  }
});

test("a node and its missing parents are created with their ACL in one request", async (t) => {
  const results = [{ path: "/q" }, { path: "/q/é-0000000007" }];
  const requests = stubFetch(t, () => Response.json({ results }));
  const acl = [{ scheme: "auth", id: "", perms: "rc" }];
  const path = await createNode("/q/é-", { ...newNode, acl, missingParents: ["/q"], isSequential: true });
  assert.equal(path, "/q/é-0000000007");
  const operations = [
    { op: "create", path: "/q", acl },
    { op: "create", path: "/q/é-", acl, base64: "", sequential: true },
  ];
  assert.deepEqual(
    requests.map(({ init }) => JSON.parse(String(init.body))),
    [{ operations }],
  );
});

test("a malformed path is refused before the browser can normalize it", async (t) => {
  const requests = stubFetch(t, () => new Response());
  for (const path of ["", "a", "//a", "/a//b", "/a/../b", "/a/./b"]) {
    await assert.rejects(deleteNode(path, true), /is invalid/);
    for (const isSequential of [false, true]) {
      await assert.rejects(createNode(path, { ...newNode, isSequential }), /is invalid/);
    }
  }
  assert.deepEqual(requests, []);
});

test("a listing follows the cursor to the last page", async (t) => {
  stubFetch(t, (url) =>
    Response.json(url.endsWith("after=a") ? { children: [{ name: "b" }] } : { children: [{ name: "a" }], next: "a" }),
  );
  const pages = [];
  for await (const page of listPages("/", { recursive: false, include: "names" })) {
    if (pages.push(page) > 2) break;
  }
  assert.deepEqual(pages, [[{ name: "a" }], [{ name: "b" }]]);
});

for (const hasPagedChildren of [true, false]) {
  test(`a large directory is listed completely ${hasPagedChildren ? "by creation" : "by name, as a fallback"}`, async (t) => {
    const requests = stubFetch(t, (url) => {
      if (url.includes("order=created") && !hasPagedChildren)
        return Response.json({ code: "UNIMPLEMENTED" }, { status: 501 });
      const page = url.endsWith("after=a") ? { children: [{ name: "b" }] } : { children: [{ name: "a" }], next: "a" };
      return Response.json(page, { headers: { "zookeeper-zxid": "7" } });
    });
    assert.deepEqual(await listNames("/"), { names: ["a", "b"], zxid: 7 });
    assert.equal(requests.at(-1)?.url.includes("order=created"), hasPagedChildren);
  });
}
