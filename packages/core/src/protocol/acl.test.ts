import assert from "node:assert/strict";
import { test } from "node:test";
import { encode, ProtocolError, Reader, vector } from "../jute/index.ts";
import { ACL, OPEN_ACL_UNSAFE, readAcl } from "./acl.ts";

test("readAcl does not take an ACL that differs in one byte for the open ACL", () => {
  const open = encode(vector(ACL), OPEN_ACL_UNSAFE);
  assert.equal(readAcl(new Reader(open)), OPEN_ACL_UNSAFE);
  for (let i = 0; i < open.length; i++) {
    const reader = new Reader(open.map((byte, at) => (at === i ? byte ^ 1 : byte)));
    try {
      assert.notDeepEqual(readAcl(reader), OPEN_ACL_UNSAFE, `byte ${i}`);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
    }
  }
});
