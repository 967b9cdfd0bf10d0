import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, OpCode, StreamMarker, type Txn } from "@vivarium/core/protocol";
import { isSelected } from "./selection.ts";
import { txnFields, txnText } from "./txn-text.ts";

for (const [err, op, detail] of [
  [StreamMarker.open, "marker", "openStream"],
  [StreamMarker.continue, "marker", "continueStream"],
  [StreamMarker.end, "marker", "endStream"],
  [ErrorCode.NONODE, "error", "NONODE"],
] as const) {
  test(`an error transaction with code ${err} is shown and selected as "${op} ${detail}"`, () => {
    const header = { clientId: 1n, cxid: 2, zxid: 3, time: 0, type: OpCode.error };
    const txn: Txn = { header, body: { type: OpCode.error, err }, digest: null };
    assert.equal(txnText(txn).split("zxid 0x3 ")[1], `${op} ${detail}`);
    assert.deepEqual([txnFields(txn).op, txnFields(txn)[op]], [op, detail]);
    assert.deepEqual(
      ["marker", "error"].filter((name) => isSelected(txn, { op: name })),
      [op],
    );
  });
}
