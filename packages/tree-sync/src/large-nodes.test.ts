// A node whose data does not fit into a create is written with several requests.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { applyChanges } from "./apply-changes.ts";
import { overwrites, planChanges } from "./changes.ts";
import { collectTree } from "./live-tree.ts";
import { beforeRequest, digestOf, loseRequest, sync, useEnsemble } from "./testing/ensemble.ts";
import { sourceOf } from "./testing/trees.ts";

describe("a node that is too large for one create", () => {
  const { client, store, seed, contentOf } = useEnsemble();

  /** Returns a source whose data fits into a multi with one set, but not into one with a create. */
  const largeSource = (root: string, acl?: string) =>
    sourceOf({ "/a": { data: "x".repeat(0xfffff - 45 - `${root}/a`.length), ...(acl && { acl: [acl] }) } });
  const summaryOf = (root: string) => contentOf(root)["/a"]?.replace(/^x+/, "large");

  for (const acl of [undefined, "world:anyone:r", "world:anyone:rw"]) {
    for (const lost of [/^commit set/, /^setAcl/]) {
      test(`is finished without overwriting after losing ${lost.source}, with the ACL ${acl}`, async () => {
        const root = await seed();
        const source = largeSource(root, acl);
        await assert.rejects(sync(store("console", loseRequest(lost)), source, root), /Connection lost/);
        const changes = planChanges(source, await collectTree(store("console"), root), { prune: false });
        assert.equal(changes.some(overwrites), false);
        await applyChanges(store("console"), changes);
        assert.equal(summaryOf(root), `large ${acl ?? "world:anyone:cdrwa"} 0`);
      });
    }
  }

  test("is created by a user that its ACL does not let write", async () => {
    const root = await seed();
    const acl = `${digestOf("ben")}:rw`;
    await sync(store("anna"), largeSource(root, acl), root);
    assert.equal(summaryOf(root), `large ${acl} 0`);
  });

  test("keeps the data that another client sets meanwhile, also in a second run", async () => {
    const root = await seed();
    const source = largeSource(root);
    const write = beforeRequest(/^commit set/, () => client().setData(`${root}/a`, "theirs"));
    await assert.rejects(sync(store("anna", write), source, root), { name: "BadVersionError" });
    assert.match(summaryOf(root) ?? "", /^theirs /);
    const changes = planChanges(source, await collectTree(store("anna"), root), { prune: false });
    assert.ok(changes.some(overwrites));
  });

  test("reports why the data was refused, also if the empty node cannot be deleted", async () => {
    const root = await seed({ "/": { data: null, acl: ["world:anyone:cr"] } });
    const run = sync(store("anna"), sourceOf({ "/a": "x".repeat(1 << 20) }), root);
    await assert.rejects(run, { name: "BadArgumentsError" });
  });
});
