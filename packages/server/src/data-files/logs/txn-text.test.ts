import assert from "node:assert/strict";
import { test } from "node:test";
import { encode, Reader } from "@vivarium/core/jute";
import { ErrorCode, OpCode, pathList, StreamBoundary, type Txn } from "@vivarium/core/protocol";
import { selectedPart } from "./selection.ts";
import { txnFields, txnText } from "./txn-text.ts";

for (const [err, op, detail] of [
  [StreamBoundary.open, "boundary", "openStream"],
  [StreamBoundary.continue, "boundary", "continueStream"],
  [StreamBoundary.end, "boundary", "endStream"],
  [ErrorCode.NONODE, "error", "NONODE"],
] as const) {
  test(`an error transaction with code ${err} is shown and selected as "${op} ${detail}"`, () => {
    const header = { clientId: 1n, cxid: 2, zxid: 3, time: 0, type: OpCode.error };
    const txn: Txn = { header, body: { type: OpCode.error, err }, digest: null };
    assert.equal(txnText(txn).split("zxid 0x3 ")[1], `${op} ${detail}`);
    assert.deepEqual([txnFields(txn).op, txnFields(txn)[op]], [op, detail]);
    assert.deepEqual(
      ["boundary", "error"].filter((name) => selectedPart(txn, { op: name })),
      [op],
    );
  });
}

test("a resumption is shown and selected as resumeSession", () => {
  const header = { clientId: 1n, cxid: -1, zxid: 3, time: 0, type: OpCode.error };
  const txn: Txn = { header, body: { type: OpCode.error, err: ErrorCode.SESSIONMOVED }, digest: null };
  assert.deepEqual([txnText(txn).split("zxid 0x3 ")[1], txnFields(txn).op], ["resumeSession", "resumeSession"]);
  assert.deepEqual(
    ["resumeSession", "error"].map((op) => selectedPart(txn, { op }) !== undefined),
    [true, false],
  );
});

test("the JSON of a large closeSession lists its paths", () => {
  const paths = Array.from({ length: 3000 }, (_, index) => `/n${index}`);
  const header = { clientId: 1n, cxid: 2, zxid: 3, time: 0, type: OpCode.closeSession };
  const paths2Delete = pathList.read(new Reader(encode(pathList, paths)));
  const fields = txnFields({ header, body: { type: OpCode.closeSession, paths2Delete }, digest: null });
  assert.deepEqual(JSON.parse(JSON.stringify(fields)).paths2Delete, paths);
});
