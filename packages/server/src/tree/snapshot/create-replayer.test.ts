/** Differential tests: the log replay fast path and batched loading must build the same tree as `DataTree.apply`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtocolError, Reader, Writer } from "@vivarium/core/jute";
import {
  digestFromBigInt,
  OPEN_ACL_UNSAFE,
  OpCode,
  READ_ACL_UNSAFE,
  ROLES_PATH,
  readTxn,
  TENANTS_PATH,
  type Txn,
  type TxnBody,
  writeTxn,
} from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { DataTree, type DataTreeOptions } from "../data-tree.ts";
import { LARGE_DATA_BYTES } from "../store/node-extras.ts";
import { NONE, ROOT } from "../store/node-store.ts";
import { WORDS_MAX_BYTES } from "../store/slab.ts";
import { readNodes } from "../testing/apache-files.ts";
import { MAX_BATCH_NODES } from "./sibling-batch.ts";
import { SnapshotLoader } from "./snapshot-loader.ts";

const OPTIONS: DataTreeOptions = { extendedTypes: true, emulate353Ttl: false, digest: true, indexesChildren: true };
const FIRST_KEY = { czxid: -1, bytes: new Uint8Array(0), start: 0, end: 0 };
const SESSION = 7n;

function create(path: string, data: Uint8Array | null = Buffer.from(path)) {
  return { type: OpCode.create, path, data, acl: OPEN_ACL_UNSAFE, ephemeral: false, parentCVersion: -1 };
}

function txnOf(body: TxnBody, nth: number): Txn {
  const header = { clientId: SESSION, cxid: nth, zxid: 2 ** 33 + nth, time: 1.7e12 + nth, type: body.type };
  return { header, body, digest: null };
}

function entryOf(txn: Txn): Uint8Array {
  const writer = new Writer();
  writeTxn(writer, txn);
  return writer.copy();
}

/** Everything that the tree stores or derives about its nodes, in the order of the child lists. */
function describeNodes({ nodes, acls, owned }: DataTree) {
  const described: unknown[] = [];
  for (let id = ROOT; id !== NONE; id = nodes.nextInSubtree(id, ROOT)) {
    const path = nodes.path(id);
    const sorted: string[] = [];
    const iterator = nodes.sortedChildren(id).after(FIRST_KEY);
    for (; iterator.child !== NONE; iterator.advance()) sorted.push(nodes.name(iterator.child));
    const data = nodes.data(id);
    described.push([
      [path, nodes.findPath(path) === id, data && Buffer.from(data).toString("hex"), acls.get(nodes.aclId(id))],
      [Object.values(nodes.stat(id)).join(), nodes.owner(id), nodes.digest(id), nodes.prefixCrc(id)],
      [sorted.join(), nodes.descendants(id), nodes.dataBytesBelow(id), nodes.childNameBytes(id)],
    ]);
  }
  const ephemerals = Array.from(owned.ephemerals(SESSION), (id) => nodes.path(id)).sort();
  return { described, ephemerals, dataSize: nodes.approximateDataSize, digest: nodes.treeDigest.toBigInt() };
}

/** Replays entries as recovery does, and describes the result. */
function replay(load: (options: DataTreeOptions) => DataTree, entries: Uint8Array[], isFast: boolean) {
  const mismatches: unknown[] = [];
  const tree = load({ ...OPTIONS, onDigestMismatch: (...mismatch) => mismatches.push(mismatch) });
  const fastPath = isFast ? tree.logReplayFastPath() : null;
  let fastCount = 0;
  for (const entry of entries) {
    // Recovery reuses a buffer, in which other records surround the entry.
    const buffer = new Uint8Array(entry.length + 64).fill(0x2f);
    buffer.set(entry, 13);
    const reader = new Reader(buffer, 13, 13 + entry.length);
    if (fastPath?.tryApply(reader)) fastCount++;
    else {
      fastPath?.flush();
      tree.apply(readTxn(reader));
    }
    buffer.fill(0);
  }
  fastPath?.flush();
  const { digests, lastProcessedZxid, sessions, roles, peakSizeBytes } = tree;
  const state = {
    ...describeNodes(tree),
    digests: [mismatches, digests.history, digests.matchedZxid, digests.isFuzzy],
    others: [lastProcessedZxid, sessions, roles?.size, peakSizeBytes, tree.highCounters.top(9), [...tree.quotas.all()]],
  };
  return { state, fastCount, mismatches };
}

/** Asserts that both ways of replaying have the same result, and returns that of the fast path. */
function compare(load: (options: DataTreeOptions) => DataTree, entries: Uint8Array[]) {
  const fast = replay(load, entries, true);
  assert.deepEqual(fast.state, replay(load, entries, false).state);
  return fast;
}

const emptyTree = (options: DataTreeOptions) => new DataTree(options);

/** Returns a function that loads the snapshot. `between` is called after each node is written. */
function snapshotOf(tree: DataTree, between = () => {}): (options: DataTreeOptions) => DataTree {
  const source = tree.snapshotSource();
  const writer = new Writer();
  while (source.writeNodes(writer, writer.length + 1)) between();
  const digest = source.digest();
  source.close();
  return (options) => {
    const loader = new SnapshotLoader(options, source.zxid);
    for (const [id, acl] of source.acls) loader.acl(id, [...acl]);
    readNodes(new Reader(writer.written()), loader);
    if (digest !== null) loader.digest(digest);
    return loader.finish();
  };
}

const quotaOf = (path: string) =>
  ["", "/zookeeper_limits", "/zookeeper_stats"].map((name) => create(`/zookeeper/quota${path}${name}`));
const manyChildren = Array.from({ length: 3 * MAX_BATCH_NODES + 1 }, (_, nth) => create(`/p/n${nth}`));

/** Each case follows the create of /p, and states how many of its transactions take the fast path. */
const CASES: Record<string, [bodies: TxnBody[], fastCount: number]> = {
  "create and create2": [[create("/p/a"), { ...create("/p/b"), type: OpCode.create2 }], 2],
  "null and empty data": [[create("/p/a", null), create("/p/b", new Uint8Array(0))], 2],
  "data around the size limits": [
    [WORDS_MAX_BYTES, WORDS_MAX_BYTES + 1, LARGE_DATA_BYTES, LARGE_DATA_BYTES + 1].map((size) =>
      create(`/p/${size}`, Buffer.alloc(size, size % 251)),
    ),
    3,
  ],
  "more children than one batch": [manyChildren, manyChildren.length],
  "a child of a node in the same batch": [[create("/p/a"), create("/p/a/b"), create("/p/c")], 3],
  "a duplicate within a batch": [[create("/p/a"), create("/p/b"), create("/p/a"), create("/p/c")], 3],
  "a missing parent": [[create("/p/a"), create("/q/a"), create("/p/b")], 2],
  "a deleted parent whose ID is reused": [
    [create("/p/a"), { type: OpCode.delete, path: "/p" }, { ...create("/q"), ephemeral: true }, create("/p/b")],
    1,
  ],
  "a parent's cversion that is stale or high": [
    [5, 3, 2 ** 30].map((parentCVersion) => ({ ...create(`/p/${parentCVersion}`), parentCVersion })),
    3,
  ],
  "an ephemeral and another ACL": [
    [
      { ...create("/p/a"), ephemeral: true },
      { ...create("/p/b"), acl: READ_ACL_UNSAFE },
    ],
    0,
  ],
  "children of container and TTL nodes": [
    [
      { ...create("/c"), type: OpCode.createContainer },
      { ...create("/t"), type: OpCode.createTTL, ttl: 5 },
      create("/c/a"),
      create("/t/a"),
    ],
    2,
  ],
  "a quota on the parent": [[create("/p/a"), ...quotaOf("/p"), create("/p/b"), create("/q")], 2],
  "a quota on the new node": [[...quotaOf("/q"), create("/q")], 0],
  roles: [[create(ROLES_PATH), create("/zookeeper/other"), create("/zookeeper/other/a")], 0],
  tenants: [[create(TENANTS_PATH), create(`${TENANTS_PATH}/a`)], 0],
  "paths that are not ASCII": [[create("/p/é"), create("/p/é/a")], 0],
  "malformed paths": [[create("/p//a"), create("/p/"), create("//a"), create("a")], 0],
};

for (const [title, [bodies, fastCount]] of Object.entries(CASES)) {
  test(`the fast path builds the same tree: ${title}`, () => {
    const entries = [create("/p"), ...bodies].map((body, nth) => entryOf(txnOf(body, nth + 1)));
    assert.equal(compare(emptyTree, entries).fastCount, 1 + fastCount);
    compare((options) => new DataTree({ ...options, digest: false, indexesChildren: false }), entries);
  });
}

test("a snapshot with several batches of siblings loads as the tree that wrote it", () => {
  const tree = new DataTree(OPTIONS);
  const large = ["a", "b", "c"].map((name) => create(`/p/n7/${name}`, Buffer.alloc(400_000, name)));
  for (const [nth, body] of [create("/p"), ...manyChildren, ...large].entries()) tree.apply(txnOf(body, nth + 1));
  assert.deepEqual(describeNodes(snapshotOf(tree)(OPTIONS)), describeNodes(tree));
});

test("the fast path treats a truncated or altered entry as the decoder does", () => {
  const entry = entryOf({ ...txnOf(create("/ab"), 1), digest: digestFromBigInt(1n) });
  const variants = Array.from(entry, (byte, at) => [
    entry.subarray(0, at),
    entry.with(at, byte ^ 1),
    entry.with(at, byte ^ 0x80),
  ]);
  const outcome = (variant: Uint8Array, isFast: boolean) => {
    try {
      return replay(emptyTree, [variant], isFast).state;
    } catch (error) {
      assert.ok(error instanceof ProtocolError, error as Error);
      return error.message;
    }
  };
  for (const variant of variants.flat()) assert.deepEqual(outcome(variant, true), outcome(variant, false));
});

function randomBody(random: SeededRandom): TxnBody {
  const parents = ["", "/a", "/b", "/a/a", "/a/b", "/b/a"];
  const path = `${parents[random.int(parents.length)]}/${"abcdefgh"[random.int(1 + random.int(8))]}`;
  const plain = create(path, random.bytes(random.int(40)));
  const others: TxnBody[] = [
    { type: OpCode.delete, path },
    { type: OpCode.setData, path, data: plain.data, version: random.int(9) },
    { type: OpCode.setACL, path, acl: READ_ACL_UNSAFE, version: random.int(9) },
    { ...plain, path: `${path}e`, ephemeral: true },
    { ...plain, acl: READ_ACL_UNSAFE },
    { ...plain, type: OpCode.createContainer },
    { ...plain, type: OpCode.createTTL, ttl: 1000 },
    { type: OpCode.multi, txns: [plain, create(`${path}/m`)] },
    { type: OpCode.closeSession, paths2Delete: [] },
  ];
  return others[random.int(2 * others.length)] ?? plain;
}

test("random logs replay to the same tree and digest reports on top of a fuzzy snapshot (seeds 1 to 20)", () => {
  let fastCount = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const random = new SeededRandom(seed);
    const live = new DataTree(OPTIONS);
    const txns: Txn[] = [];
    const write = (body = randomBody(random)) => {
      const txn = txnOf(body, txns.length + 1);
      live.apply(txn);
      txns.push({ ...txn, digest: digestFromBigInt(live.digest()) });
    };
    if (seed % 2 === 0) for (const body of quotaOf("/b")) write(body);
    while (txns.length < 60) write();
    const load = snapshotOf(live, () => [write(), write(), write()]);
    while (txns.length < 300) write();
    fastCount += compare(load, txns.slice(60).map(entryOf)).fastCount;
  }
  assert.ok(fastCount > 200, `${fastCount} transactions took the fast path`);
});

test("the fast path reports a wrong digest, and passes each transaction to onApplied", () => {
  const live = new DataTree(OPTIONS);
  const entries = ["/a", "/b", "/c"].map((path, nth) => {
    const txn = txnOf(create(path), nth + 1);
    live.apply(txn);
    return entryOf({ ...txn, digest: digestFromBigInt(live.digest() + (path === "/b" ? 1n : 0n)) });
  });
  const childCounts: number[][] = [];
  const onApplied = ({ header }: Txn, { nodes }: DataTree) => childCounts.push([header.cxid, nodes.numChildren(ROOT)]);
  const { fastCount, mismatches } = replay((options) => new DataTree({ ...options, onApplied }), entries, true);
  assert.deepEqual(
    [fastCount, mismatches.length, childCounts],
    [
      3,
      1,
      [
        [1, 2],
        [2, 3],
        [3, 4],
      ],
    ],
  );
});
