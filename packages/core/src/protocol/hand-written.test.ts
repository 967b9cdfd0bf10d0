import assert from "node:assert/strict";
import { test } from "node:test";
import { type Codec, encode, Reader } from "../jute/index.ts";
import { OpCode } from "./op-code.ts";
import { ForwardedRequestHeader, QuorumPacket } from "./quorum-packet.ts";
import { handWrittenRecords } from "./txn.ts";

const acl = [{ perms: 31, id: { scheme: "world", id: "anyone" } }];
const data = new Uint8Array([1, 2, 3]);

/** The records that have a hand-written codec. */
const records = { ...handWrittenRecords, QuorumPacket, ForwardedRequestHeader };
const values: Record<keyof typeof records, object> = {
  TxnHeader: { clientId: -5n, cxid: -1, zxid: 2 ** 33 + 7, time: 1_700_000_000_000, type: OpCode.setData },
  TxnDigest: { version: 2, high: -1, low: 7 },
  CreateBody: { path: "/ä", data, acl, ephemeral: true, parentCVersion: -7 },
  SetDataBody: { path: "/a", data: null, version: 2 ** 31 - 1 },
  QuorumPacket: { type: 1, zxid: 2 ** 40 + 1, data, authinfo: [{ scheme: "ip", id: "::1" }] },
  ForwardedRequestHeader: { sessionId: -(2n ** 60n), cxid: -2, type: OpCode.multi },
};

for (const [name, { write, read, bySchema }] of Object.entries(records)) {
  test(`the hand-written codec of ${name} matches its schema`, () => {
    const value = values[name as keyof typeof records];
    const bytes = encode({ write, read } as Codec<object>, value);
    assert.deepEqual(bytes, encode(bySchema as unknown as Codec<object>, value));
    assert.deepEqual(read(new Reader(bytes)), value);
    for (let cut = 0; cut < bytes.length; cut++) assert.throws(() => read(new Reader(bytes.subarray(0, cut))));
  });
}
