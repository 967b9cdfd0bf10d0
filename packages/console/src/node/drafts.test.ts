import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { DraftSlot, discardDrafts, hasDraft, hasUnsavedChanges } from "./drafts.ts";

interface Base {
  readonly value: string;
  readonly version: number;
}

const slot = new DraftSlot<string, Base>("data", "/a");
afterEach(() => discardDrafts("/a"));

/** Edits "old" to "new" and starts a save that the caller completes. */
function startSlowSave() {
  slot.start({ value: "old", version: 0 });
  slot.update({ value: "new" });
  const { promise, resolve, reject } = Promise.withResolvers<Base>();
  return { saving: slot.save(() => promise), succeed: () => resolve({ value: "new", version: 1 }), fail: reject };
}

test("a draft belongs to one kind and one znode, and is unsaved work once it differs from its base", () => {
  slot.start({ value: "old", version: 0 });
  assert.deepEqual([hasDraft("data", "/a"), hasDraft("acl", "/a"), hasDraft("data", "/b")], [true, false, false]);
  assert.equal(hasUnsavedChanges("/a"), false);
  slot.update({ value: "new" });
  assert.equal(hasUnsavedChanges("/a"), true);
  slot.discard();
  slot.update({ value: "late" });
  assert.equal(slot.current, undefined);
});

test("a draft ends when its value is saved, and is not saved twice at once", async () => {
  const { saving, succeed } = startSlowSave();
  assert.equal(await slot.save(() => assert.fail("a second write")), false);
  succeed();
  assert.equal(await saving, true);
  assert.equal(slot.current, undefined);
});

test("a change during a save continues from the saved version, even if it restores the old value", async () => {
  const { saving, succeed } = startSlowSave();
  slot.update({ value: "old" });
  assert.equal(hasUnsavedChanges("/a"), true);
  succeed();
  await saving;
  assert.partialDeepStrictEqual(slot.current, { value: "old", base: { version: 1 }, isSaving: false });
});

test("a failed save keeps the draft and its base", async () => {
  const { saving, fail } = startSlowSave();
  fail(new Error("refused"));
  await assert.rejects(saving, /refused/);
  assert.partialDeepStrictEqual(slot.current, { value: "new", base: { version: 0 }, isSaving: false });
});

test("the save of a discarded draft does not touch the next draft", async () => {
  const { saving, succeed } = startSlowSave();
  slot.discard();
  slot.start({ value: "new", version: 7 });
  succeed();
  await saving;
  assert.equal(slot.current?.base.version, 7);
});
