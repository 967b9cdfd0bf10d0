import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { digestFromBigInt, OpCode, type TxnBody } from "@vivarium/core/protocol";
import { DataTree } from "../data-tree.ts";
import { NONE, ROOT } from "../store/node-store.ts";

const OPTIONS = { extendedTypes: false, emulate353Ttl: false, digest: true };
const data = Buffer.from("é");

function create(path: string): TxnBody {
  return { type: OpCode.create, path, data, acl: [], ephemeral: false, parentCVersion: -1 };
}

const WRITES: readonly TxnBody[] = [
  create("/é東"),
  create("/é東/child"),
  create("/zookeeper/é"),
  create("/ü"),
  { type: OpCode.setData, path: "/é東/child", data: Buffer.from("longer"), version: 1 },
  { type: OpCode.setACL, path: "/é東", acl: [], version: 1 },
  { type: OpCode.delete, path: "/é東/child" },
  create("/plain"),
  create("/plain/ü"),
];

/** Computes the digest of a tree without ephemeral nodes from scratch. */
function digestOf({ nodes }: DataTree, encode: (path: string) => Buffer): bigint {
  let sum = 0n;
  for (let id = ROOT; id !== NONE; id = nodes.nextInSubtree(id, ROOT)) {
    const path = id === ROOT ? "" : nodes.path(id);
    if (path.startsWith("/zookeeper/")) continue;
    const stat = Buffer.alloc(60);
    let offset = 0;
    for (const field of ["czxid", "mzxid", "pzxid", "ctime", "mtime"] as const)
      offset = stat.writeBigInt64BE(BigInt(nodes[field](id)), offset);
    for (const field of ["version", "cversion", "aversion"] as const)
      offset = stat.writeInt32BE(nodes[field](id), offset);
    sum += BigInt(crc32(Buffer.concat([encode(path), nodes.data(id) ?? Buffer.alloc(0), stat])));
  }
  return sum;
}

for (const [charset, encode] of [
  ["UTF-8", (path: string) => Buffer.from(path)],
  ["ASCII", (path: string) => Buffer.from(path.replace(/[éü東]/g, "?"))],
  ["ISO 8859-1", (path: string) => Buffer.from(path.replace("東", "?"), "latin1")],
] as const) {
  for (const [outcome, firstDigestZxid, lostZxid, expected] of [
    ["match", 1, 0, []],
    ["match for existing nodes", 5, 0, []],
    ["reveal a lost write", 1, 6, [7, 8, 9]],
  ] as const) {
    test(`the digests of a leader that hashes paths in ${charset} ${outcome}`, () => {
      const mismatches: number[] = [];
      const leader = new DataTree(OPTIONS);
      const follower = new DataTree({ ...OPTIONS, onDigestMismatch: (zxid) => mismatches.push(zxid) });
      for (const [index, body] of WRITES.entries()) {
        const header = { clientId: 1n, cxid: 0, zxid: index + 1, time: index, type: body.type };
        leader.apply({ header, body, digest: null });
        const digest = header.zxid < firstDigestZxid ? null : digestFromBigInt(digestOf(leader, encode));
        if (header.zxid !== lostZxid) follower.apply({ header, body, digest });
      }
      assert.deepEqual(mismatches, expected);
    });
  }
}
