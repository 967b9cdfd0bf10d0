import assert from "node:assert/strict";
import { test } from "node:test";
import { type ACL, EventType, Perms } from "@vivarium/core/protocol";
import * as fc from "fast-check";
import { MemoryBudget } from "../memory/index.ts";
import { AclTable, OPEN_ACL_ID } from "../tree/index.ts";
import { EventHistory } from "./event-history.ts";

const aclOfSize = (entries: number): ACL[] =>
  Array.from({ length: entries }, (_, i) => ({ perms: Perms.READ, id: { scheme: "ip", id: `10.0.0.${i}` } }));

function newHistory(limitBytes: number, budget = new MemoryBudget()) {
  const acls = new AclTable();
  return { acls, budget, history: new EventHistory({ acls, limitBytes, budget }) };
}

function recordsFrom(history: EventHistory, fromZxid: number, fromChange: number): string[] {
  const records: string[] = [];
  for (const cursor = history.seek(fromZxid, fromChange); cursor.next();) {
    const { zxid, change } = cursor;
    if (zxid < fromZxid || (zxid === fromZxid && change < fromChange)) continue;
    const aclSizes = [cursor.aclId, cursor.parentAclId].map((id) => history.aclOf(id).length);
    records.push([zxid, change, cursor.type, cursor.readPath(), ...aclSizes].join(" "));
  }
  return records;
}

test("the history stays within its limit, and has every change above its floor with its ACLs", async () => {
  const aclSize = fc.constantFrom(1, 1, 1, 1, 2, 2, 3, 40);
  const name = fc.constantFrom("a", "node-0000000001", "é日本", "x".repeat(700));
  const change = fc.record({ name, type: fc.constantFrom<EventType>(1, 2, 3), aclSize, parentAclSize: aclSize });
  const transactions = fc.array(fc.array(change, { maxLength: 30 }), { maxLength: 20, size: "max" });
  const property = fc.property(fc.constantFrom(1, 300, 4000, 30_000, 1e6), transactions, (limitBytes, txns) => {
    const { acls, budget, history } = newHistory(limitBytes);
    const acquire = (size: number) => (size === 1 ? OPEN_ACL_ID : acls.acquire(aclOfSize(size)));
    history.begin(0);
    const all: { zxid: number; index: number; text: string }[] = [];
    for (const [before, changes] of txns.entries()) {
      const zxid = before + 1;
      for (const [index, { name, type, aclSize, parentAclSize }] of changes.entries()) {
        const [aclId, parentAclId] = [acquire(aclSize), acquire(parentAclSize)];
        history.changed(type, `/${name}`, zxid, aclId, parentAclId);
        acls.release(aclId);
        acls.release(parentAclId);
        all.push({ zxid, index, text: [zxid, index, type, `/${name}`, aclSize, parentAclSize].join(" ") });
        assert.ok(history.sizeBytes <= limitBytes);
        assert.equal(budget.usedBytesOf("history"), history.sizeBytes);
      }
    }
    const retained = all.filter(({ zxid }) => zxid > history.floorZxid);
    for (let at = 0; at < retained.length; at += 17) {
      const { zxid, index } = retained[at] as (typeof all)[number];
      assert.deepEqual(
        recordsFrom(history, zxid, index),
        retained.slice(at).map(({ text }) => text),
      );
    }
    history.end();
    assert.deepEqual([budget.usedBytes, history.sizeBytes, acls.size], [0, 0, 0]);
  });
  await fc.assert(property, { numRuns: 60 });
});

const fill = (history: EventHistory, fromZxid: number, count: number): void => {
  for (let zxid = fromZxid; zxid < fromZxid + count; zxid++)
    history.changed(EventType.NodeCreated, "/0123456789", zxid, OPEN_ACL_ID, OPEN_ACL_ID);
};

test("a full history drops only its oldest eighth", () => {
  const { history } = newHistory(32 * 80);
  history.begin(0);
  fill(history, 1, 80);
  assert.deepEqual([history.floorZxid, history.recordCount], [0, 80]);
  fill(history, 81, 1);
  assert.deepEqual([history.floorZxid, history.recordCount], [10, 71]);
});

test("the history takes at most an eighth of the memory budget, also after the budget shrinks", () => {
  const { history, budget } = newHistory(1e9, new MemoryBudget(80_000));
  history.begin(0);
  fill(history, 1, 1000);
  assert.equal(history.sizeBytes, 10_000);
  budget.resize(8000);
  fill(history, 1001, 1000);
  assert.equal(history.sizeBytes, 1000);
});

test("nothing is recorded or allocated before the tree is exact, or after it has stopped being exact", () => {
  const { history } = newHistory(1e6);
  fill(history, 1, 5);
  assert.deepEqual([history.floorZxid, history.sizeBytes], [Infinity, 0]);
  history.begin(5);
  fill(history, 6, 2);
  assert.deepEqual([history.floorZxid, history.recordCount], [5, 2]);
  history.end();
  history.forgetThrough(8);
  fill(history, 9, 2);
  assert.deepEqual([history.floorZxid, history.sizeBytes], [Infinity, 0]);
});
