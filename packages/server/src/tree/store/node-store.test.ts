import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 as zlibCrc32 } from "node:zlib";
import { SnapshotNode, ZERO_STAT } from "@vivarium/core/protocol";
import { crc32, crc32OfView } from "../digest/crc32.ts";
import { newNodeDigest } from "../digest/new-node-digest.ts";
import { NodeLoader } from "../snapshot/node-loader.ts";
import { NodeFixture } from "../testing/node-fixture.ts";
import { NONE, ROOT } from "./node-store.ts";

const encoder = new TextEncoder();

test("crc32 matches zlib's for all short lengths, computed at once or in two parts", () => {
  const bytes = Uint8Array.from({ length: 51 }, (_, i) => (i * 151) & 0xff);
  const view = new DataView(bytes.buffer);
  for (let end = 0; end <= bytes.length; end++) {
    const expected = zlibCrc32(bytes.subarray(0, end));
    assert.equal(crc32(bytes, 0, end, 0), expected);
    const half = end >> 1;
    assert.equal(crc32(bytes, half, end, crc32(bytes, 0, half, 0)), expected);
    assert.equal(crc32OfView(view, half, end, crc32OfView(view, 0, half, 0)) >>> 0, expected);
  }
});

test("the digest of a new node equals the checksum over its full Stat", () => {
  for (const [prefix, czxid, ctime] of [
    [0, 0n, 0n],
    [0x9abcdef0, 0x1234_5678_9abcn, 0x0123_4567_89ab_cdefn],
    [1, -1n, 1_700_000_000_000n],
  ] as const) {
    const stat = new DataView(new ArrayBuffer(60));
    for (const offset of [0, 8, 16]) stat.setBigInt64(offset, czxid);
    for (const offset of [24, 32]) stat.setBigInt64(offset, ctime);
    const record = Int32Array.of(
      7,
      ...[czxid >> 32n, czxid, ctime >> 32n, ctime].map((n) => Number(BigInt.asIntN(32, n))),
    );
    assert.equal(newNodeDigest(prefix, record, 1, 3) >>> 0, zlibCrc32(new Uint8Array(stat.buffer), prefix));
  }
});

test("a new tree's digest matches Apache's", () => {
  const fixture = new NodeFixture();
  const { nodes } = fixture;
  const loader = new NodeLoader(fixture.parts);
  loader.load(SnapshotNode.of(encoder.encode("/zookeeper"), new Uint8Array(0), -1, ZERO_STAT));
  loader.flush();
  fixture.add("/zookeeper/quota");
  assert.equal(nodes.treeDigest.toBigInt(), 1371985504n);
});

test("nodes are found only by exact path", () => {
  const fixture = new NodeFixture();
  const { nodes } = fixture;
  const a = fixture.add("/a");
  const b = fixture.add("/a/b");
  const umlaut = fixture.add("/a/b/äöü");
  for (const [path, id] of [
    ["", ROOT],
    ["/", ROOT],
    ["/a", a],
    ["/a/b", b],
    ["/a/b/äöü", umlaut],
    ["a", NONE],
    ["/a/", NONE],
    ["//a", NONE],
    ["/b", NONE],
    ["/a/b/", NONE],
    ["/ab", NONE],
  ] as const) {
    assert.equal(nodes.findPath(path), id, path);
    if (id > ROOT) assert.equal(nodes.path(id), path);
  }
  assert.equal(nodes.name(umlaut), "äöü");
});

test("stat returns the values that clients see", () => {
  const fixture = new NodeFixture();
  const { nodes, changes } = fixture;
  const a = fixture.add("/a", "data", { zxid: 0x1_0000_0007 });
  const session = fixture.add("/a/e", null, { zxid: 9, owner: 0x1000abcdef00001n });
  changes.setChildrenChanged(a, 1, 9);
  const container = fixture.add("/a/c", "", { zxid: 10, owner: -0x8000000000000000n });
  changes.setChildrenChanged(a, 2, 10);
  assert.deepEqual(nodes.stat(a), {
    czxid: 0x1_0000_0007,
    mzxid: 0x1_0000_0007,
    ctime: 1000,
    mtime: 1000,
    version: 0,
    cversion: 2,
    aversion: 0,
    ephemeralOwner: 0n,
    dataLength: 4,
    numChildren: 2,
    pzxid: 10,
  });
  fixture.remove(container);
  changes.setChildrenChanged(a, 2, 11);
  assert.equal(nodes.stat(a).cversion, 3);
  assert.equal(nodes.stat(session).ephemeralOwner, 0x1000abcdef00001n);
  assert.equal(nodes.owner(session), 0x1000abcdef00001n);
  assert.equal(nodes.dataLength(session), -1);
  assert.equal(nodes.data(session), null);
  const other = fixture.add("/c", "", { zxid: 10, owner: -0x8000000000000000n });
  assert.equal(nodes.stat(other).ephemeralOwner, 0n);
  assert.equal(nodes.owner(other), -0x8000000000000000n);
  assert.equal(nodes.isNormalEphemeral(other), false);
});

// A Map is the model. The final digest must equal that of a new store with only the remaining nodes.
test("random creates, deletes and updates of all sizes match a Map", () => {
  const fixture = new NodeFixture();
  const { nodes, changes } = fixture;
  const expected = new Map<string, string>();
  let random = 12345;
  const next = (below: number) => {
    random = (Math.imul(random, 1103515245) + 12345) & 0x7fffffff;
    return (random >>> 8) % below;
  };
  for (let i = 0; i < 20_000; i++) {
    const path = `/n${next(3000)}`;
    const data = "x".repeat(next(20) === 0 ? next(10_000) : next(200));
    const id = nodes.findPath(path);
    assert.equal(id !== NONE, expected.has(path));
    if (id === NONE) {
      fixture.add(path, data, { zxid: 5 });
      expected.set(path, data);
    } else if (next(2) === 0) {
      fixture.remove(id);
      expected.delete(path);
    } else {
      changes.setData(id, { data: encoder.encode(data), version: 0 }, { zxid: 5, time: 1000 }, zlibCrc32(path) | 0);
      expected.set(path, data);
    }
  }
  const fresh = new NodeFixture();
  for (const [path, data] of expected) {
    fresh.add(path, data, { zxid: 5 });
    assert.equal(new TextDecoder().decode(nodes.data(nodes.findPath(path)) ?? undefined), data);
  }
  assert.equal(nodes.treeDigest.toBigInt(), fresh.nodes.treeDigest.toBigInt());
  assert.equal(nodes.size, expected.size + 2);
  assert.equal(nodes.approximateDataSize, fresh.nodes.approximateDataSize);
  const children = new Set<string>();
  for (let id = nodes.firstChild(ROOT); id !== NONE; id = nodes.nextSibling(id)) children.add(nodes.path(id));
  assert.deepEqual(children, new Set(expected.keys()));
});
