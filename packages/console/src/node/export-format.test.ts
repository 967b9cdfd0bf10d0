import assert from "node:assert/strict";
import { test } from "node:test";
import { OPEN_ACL, statWith } from "../testing/fixtures.ts";
import { type ExportFile, entryOf, planImport } from "./export-format.ts";

test("a text node with the open ACL is exported as a plain string", () => {
  assert.equal(entryOf({ name: "a", text: "1", acl: OPEN_ACL }), "1");
  assert.equal(entryOf({ name: "a", acl: OPEN_ACL }), null);
});

test("binary data and a restricted ACL survive export and import", () => {
  const acl = [{ scheme: "digest", id: "anna:HASH", perms: "rw" }];
  const { creates } = planImport("/to", { "/a": entryOf({ name: "a", base64: "/w==", acl }) }, []);
  assert.deepEqual(creates, [{ op: "create", path: "/to/a", base64: "/w==", acl }]);
});

test("an import creates parents first, updates conditionally, and skips equal data", () => {
  const subtree = [
    { name: "", text: "hi", stat: statWith() },
    { name: "old", text: "1", stat: statWith({ version: 7 }) },
  ];
  const file: ExportFile = {
    "/new/child": { ttl: 5 },
    "/new": { container: true },
    "/old": "2",
    "/": { data: "aGk=", encoding: "base64" },
  };
  assert.deepEqual(planImport("/app", file, subtree), {
    creates: [
      { op: "create", path: "/app/new", kind: "container" },
      { op: "create", path: "/app/new/child", ttlMs: 5 },
    ],
    updates: [{ op: "set", path: "/app/old", version: 7, text: "2" }],
    unchanged: 1,
  });
});

test("an import rejects a file that is not an object of absolute paths", () => {
  assert.throws(() => planImport("/", JSON.parse("null"), []), /Invalid export file/);
  assert.throws(() => planImport("/", { a: "1" }, []), /Invalid path "a"/);
});

test("an import creates no node with a masked password hash", () => {
  const file = { "/a": { acl: ["digest:anna:x:rwcda"] } };
  assert.throws(() => planImport("/to", file, []), /\/to\/a has a masked password hash/);
  assert.equal(planImport("/to", file, [{ name: "a", stat: statWith() }]).unchanged, 1);
});
