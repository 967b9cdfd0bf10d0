import assert from "node:assert/strict";
import { test } from "node:test";
import { OpCode } from "@vivarium/core/protocol";
import fc from "fast-check";
import { NodeChanges } from "../store/node-changes.ts";
import { NodeParts } from "../store/node-parts.ts";
import { ROOT } from "../store/node-store.ts";
import { NodeFixture } from "../testing/node-fixture.ts";
import { PrepareFixture } from "../testing/prepare-fixture.ts";
import { DigestScan } from "./digest-scan.ts";

const paths = fc.constantFrom("/a", "/b", "/c", "/a/a", "/a/b", "/b/a", "/a/a/a", "/zookeeper/x", "/");
const types = fc.constantFrom(OpCode.create, OpCode.create, OpCode.delete, OpCode.setData, OpCode.setACL);
const writes = fc.array(fc.record({ type: types, path: paths, data: fc.string(), scans: fc.boolean() }), {
  minLength: 20,
  maxLength: 60,
});

test("a scan returns the digest at its start, regardless of concurrent writes", () => {
  const property = fc.property(writes, writes, (before, during) => {
    const fixture = new PrepareFixture();
    const write = ({ type, path, data }: (typeof before)[0]) => {
      fixture.errorCodeOf(type, { path, data });
      fixture.apply();
    };
    for (const request of before) write(request);
    const digest = fixture.tree.digest();
    const scan = fixture.tree.scanDigest();
    for (const request of during) {
      write(request);
      if (request.scans) scan.advance(1);
    }
    assert.deepEqual(scan.advance(Number.POSITIVE_INFINITY), { digest, runningDigest: digest });
    scan.close();
    assert.equal(fixture.tree.scanDigest().advance(Number.POSITIVE_INFINITY)?.digest, fixture.tree.digest());
  });
  fc.assert(property);
});

test("a scan detects data that changed in memory without an update to its cached checksum", () => {
  const parts = new NodeParts({ rules: { extendedTypes: false, emulate353Ttl: false }, digest: true });
  new NodeChanges(parts).replaceData(ROOT, Uint8Array.of(1));
  parts.cells.fill(ROOT, Uint8Array.of(2));
  const result = new DigestScan(parts, () => {}).advance(Number.POSITIVE_INFINITY);
  assert.equal(result?.runningDigest, parts.digests.ofTree.toBigInt());
  assert.notEqual(result?.digest, result?.runningDigest);
});

test("a scan stops when its budget is spent", () => {
  const fixture = new PrepareFixture();
  for (const path of ["/a", "/b", "/c"]) fixture.execute(OpCode.create, { path, data: "x".repeat(10_000) });
  const scan = fixture.tree.scanDigest();
  assert.deepEqual([scan.advance(10_000), scan.advance(10_000)], [null, null]);
  assert.equal(scan.advance(20_000)?.digest, fixture.tree.digest());
});

test("the digest of a parent equals a recomputed one after any change of its cversion and pzxid", () => {
  const changes = fc.array(fc.tuple(fc.integer(), fc.maxSafeNat()), { minLength: 1 });
  const property = fc.property(changes, (values) => {
    const fixture = new NodeFixture();
    const parent = fixture.add("/parent", "data");
    for (const [cversion, pzxid] of values) {
      fixture.changes.setChildrenChanged(parent, cversion, pzxid);
      assert.equal(fixture.nodes.digest(parent), fixture.parts.digests.recompute(parent));
    }
  });
  fc.assert(property);
});
