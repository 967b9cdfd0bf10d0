// ClickHouse Keeper's lists and its multiRead dialect. The expectations come from the tables in
// docs/internals/protocol-extensions.md. Requests and replies are spelled out here, not built with our codecs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Reader, Writer } from "@vivarium/core/jute";
import { CreateMode, errorName, OpCode, Perms, Stat, VirtualPath } from "@vivarium/core/protocol";
import {
  auth,
  create,
  createBody,
  createContainer,
  exists,
  getChildren,
  getData,
  multi,
  type RawClient,
  type Request,
  raw,
  setACL,
  setData,
  summarizePackets,
} from "@vivarium/test-support";
import { type Settings, TestBed } from "../service/testing/test-bed.ts";

const UNREADABLE = [{ perms: Perms.ALL & ~Perms.READ, id: { scheme: "world", id: "anyone" } }];
const SUPER = { "DigestAuthenticationProvider.superDigest": "super:xQJmxLMiHGwaqBvst5y6rkB6HQs=" };

function request(type: number, path: string, ...bytes: number[]): Request {
  const writer = new Writer();
  writer.ustring(path);
  writer.raw(Uint8Array.from(bytes));
  return raw(type, writer.copy());
}
const getChildren2 = (path: string, watch = 0) => request(12, path, watch);
const filtered = (path: string, filter: number, watch = 0) => request(500, path, watch, filter);
const withData = (path: string, { watch = 0, filter = 0, stats = 1, data = 1 } = {}) =>
  request(506, path, watch, filter, stats, data);

function header(type: number, err: number, isDone = false): Buffer {
  const bytes = Buffer.alloc(9);
  bytes.writeInt32BE(type);
  bytes[4] = Number(isDone);
  bytes.writeInt32BE(err, 5);
  return bytes;
}
const END = header(-1, -1, true);
const multiRead = (...parts: Request[]) =>
  raw(22, Buffer.concat([...parts.flatMap(({ type, record }) => [header(type, -1), record]), END]));

const vector = <T>(reader: Reader, read: () => T): T[] => Array.from({ length: reader.int() }, read);

/** Sends a request, and returns its error or a summary of the entire reply. */
async function summarize(client: RawClient, sent: Request): Promise<string> {
  const { err, body } = await client.call(sent);
  if (err !== 0) return errorName(err);
  const reader = new Reader(body);
  const fields = [vector(reader, () => reader.ustring()).join()];
  fields.push(`of ${Stat.read(reader).numChildren}`);
  if (sent.type === 506) {
    fields.push(`lengths ${vector(reader, () => Stat.read(reader).dataLength)}`);
    fields.push(`data ${vector(reader, () => String(reader.nullableUstring()))}`);
  }
  assert.equal(reader.remaining, 0, "ClickHouse rejects trailing bytes");
  return fields.join(" | ");
}

/** Starts a server with a small tree, and connects a client that has read `virtualPath`. */
async function start(settings: Settings = {}, virtualPath: string | null = VirtualPath.keeperFeatureFlags) {
  const bed = await TestBed.start({ ...SUPER, ...settings });
  const [root, client] = [await bed.client(), await bed.client()];
  for (const setup of [
    auth("digest", "super:admin"),
    create("/d"),
    create("/d/p", { data: "one" }),
    create("/d/e", { data: "ü", mode: CreateMode.EPHEMERAL }),
    createContainer("/d/c"),
    multi({ type: OpCode.create, ...createBody("/d/p/x"), data: null }),
    create("/d/p/x/é"),
    create("/d/c/y"),
  ])
    assert.equal(await root.outcome(setup), "OK");
  if (virtualPath !== null) assert.equal(await client.outcome(getData(virtualPath)), "OK");
  client.take();
  return { bed, root, client };
}

async function check(client: RawClient, cases: readonly (readonly [Request, string])[]): Promise<void> {
  for (const [at, [sent, expected]] of cases.entries())
    assert.equal(await summarize(client, sent), expected, `case ${at}, op ${sent.type}`);
}

test("the lists return the selected children, with or without discovery", async () => {
  for (const virtualPath of [null, VirtualPath.keeperFeatureFlags]) {
    const { bed, client } = await start({}, virtualPath);
    await check(client, [
      [filtered("/d", 0), "p,e,c | of 3"],
      [filtered("/d", 1), "p,c | of 3"],
      [filtered("/d", 2), "e | of 3"],
      [filtered("/d", 3), "BADARGUMENTS"],
      [filtered("/d", 255), "BADARGUMENTS"],
      [filtered("/none", 1), "NONODE"],
      [withData("/d"), "p,e,c | of 3 | lengths 3,2,0 | data one,ü,"],
      [withData("/d", { filter: 2, stats: 0 }), "e | of 3 | lengths  | data ü"],
      [withData("/d", { data: 0 }), "p,e,c | of 3 | lengths 3,2,0 | data "],
      [withData("/d", { stats: 0, data: 0 }), "p,e,c | of 3 | lengths  | data "],
      [withData("/d/p"), "x | of 1 | lengths 0 | data null"],
      [withData("/d/e"), " | of 0 | lengths  | data "],
      [withData("/none"), "NONODE"],
      [request(506, "/d", 0, 0), "MARSHALLINGERROR"],
      [raw(506, Uint8Array.of(255, 255, 255, 255, 0, 0, 0, 1)), "MARSHALLINGERROR"],
    ]);
    await bed.stop();
  }
});

const roles = (paths: Record<string, string>) =>
  create("/zookeeper/roles", { data: JSON.stringify({ all: { members: ["world:anyone"], paths } }) });

for (const [protection, protect] of Object.entries({
  "an ACL": setACL("/d/p", UNREADABLE),
  roles: roles({ "/d": "r", "/d/e": "r", "/d/c/**": "r", "/d/p/*": "r", "/d/z*": "r" }),
})) {
  test(`a child that is protected by ${protection} reveals only its name`, async () => {
    const { bed, root, client } = await start();
    assert.equal(await root.outcome(protect), "OK");
    await check(client, [
      [filtered("/d", 0), "p,e,c | of 3"],
      [withData("/d", { stats: 0, data: 0 }), "p,e,c | of 3 | lengths  | data "],
      [filtered("/d", 2, 1), "NOAUTH"],
      [withData("/d", { data: 0, watch: 1 }), "NOAUTH"],
      [withData("/d", { stats: 0 }), "NOAUTH"],
      [filtered("/d/p", 0), "NOAUTH"],
      [withData("/d/p"), "NOAUTH"],
    ]);
    assert.equal(bed.server.tree.watches.isEmpty, true);
    await bed.stop();
  });
}

test("a request beyond a limit fails as a whole", async () => {
  const cases: [Settings, Request, string][] = [
    [{ listMaxNodes: 3 }, withData("/d"), "OK"],
    [{ listMaxNodes: 2 }, withData("/d", { watch: 1 }), "MARSHALLINGERROR"],
    [{ listMaxNodes: 2 }, filtered("/d", 2), "MARSHALLINGERROR"],
    [{ listMaxNodes: 2 }, filtered("/d", 0), "OK"],
    [{ listMaxNodes: 5 }, multiRead(getData("/d", true), filtered("/d", 2), filtered("/d", 2)), "MARSHALLINGERROR"],
    [{ getChildrenMaxBytes: 14 }, filtered("/d", 0, 1), "MARSHALLINGERROR"],
    [{ getChildrenMaxBytes: 14 }, withData("/d"), "MARSHALLINGERROR"],
    [{ getChildrenMaxBytes: 14 }, filtered("/d", 1), "OK"],
    [{ "multiRead.maxResponseBytes": 200 }, withData("/d"), "MARSHALLINGERROR"],
    [{ "multiRead.maxResponseBytes": 200 }, withData("/d", { stats: 0 }), "OK"],
    [{ "multiRead.maxResponseBytes": 1 }, filtered("/d", 0), "OK"],
    [{ "multiRead.maxResponseBytes": 200 }, multiRead(exists("/d", true), withData("/d")), "BADARGUMENTS"],
    [{ "multiRead.maxOps": 1 }, multiRead(exists("/d", true), exists("/d")), "BADARGUMENTS"],
    [{}, multiRead(exists("/d", true), setData("/d", "x")), "MARSHALLINGERROR"],
  ];
  for (const [at, [settings, sent, expected]] of cases.entries()) {
    const { bed, client } = await start(settings);
    assert.equal(await client.outcome(sent), expected, `case ${at}`);
    assert.equal(bed.server.tree.watches.isEmpty, true, `case ${at} sets no watch`);
    await bed.stop();
  }
});

test("permission checks count towards listMaxNodes, unless one role covers all children", async () => {
  const readers = [Perms.READ, Perms.WRITE, Perms.ADMIN].map((perms) => ({
    perms,
    id: { scheme: "world", id: "anyone" },
  }));
  const cases: [Request, string][] = [
    [setACL("/d/p", readers), "MARSHALLINGERROR"],
    [roles({ "/d": "r", "/d/p": "r", "/d/e": "r", "/d/c": "r" }), "MARSHALLINGERROR"],
    [roles({ "/d/**": "r" }), "OK"],
  ];
  for (const [protect, expected] of cases) {
    const { bed, root, client } = await start({ listMaxNodes: 20 });
    assert.equal(await root.outcome(protect), "OK");
    assert.equal(await client.outcome(withData("/d")), expected);
    await bed.stop();
  }
});

const PARTS = (path: string) => [
  exists(path),
  getData(path),
  getChildren(path),
  getChildren2(path),
  filtered(path, 1),
  withData(path),
];
const NONODE = -101;
const keeperFailure = (type: number) => header(type, NONODE);
const apacheFailure = () => Buffer.concat([header(-1, NONODE), header(NONODE, 0).subarray(0, 4)]);

for (const { reads, failure } of [
  { reads: [VirtualPath.keeperFeatureFlags], failure: keeperFailure },
  { reads: [VirtualPath.extensions], failure: apacheFailure },
  { reads: [VirtualPath.extensions, VirtualPath.keeperFeatureFlags], failure: apacheFailure },
]) {
  test(`after reading ${reads.join(" and ")}, each part of a multiRead has the result of the single request`, async () => {
    const { bed, client } = await start({}, null);
    for (const path of reads) await client.call(getData(path));
    const parts = [...PARTS("/none"), ...PARTS("/d")];
    const expected: Uint8Array[] = [];
    for (const part of parts) {
      const { err, body } = await client.call(part);
      expected.push(...(err === 0 ? [header(part.type, 0), body] : [failure(part.type)]));
    }
    assert.deepEqual(Buffer.from((await client.call(multiRead(...parts))).body), Buffer.concat([...expected, END]));
    await bed.stop();
  });
}

test("the dialect belongs to one connection, and others keep Apache's multiRead", async () => {
  const { bed, root } = await start();
  await root.call(getData(VirtualPath.keeperMaxRequestSize));
  for (const part of PARTS("/d")) {
    const isStandard = part.type === OpCode.getData || part.type === OpCode.getChildren;
    assert.equal(await root.outcome(multiRead(part)), isStandard ? "OK" : "MARSHALLINGERROR");
  }
  const { body } = await root.call(multiRead(getData("/none")));
  assert.deepEqual(Buffer.from(body), Buffer.concat([apacheFailure(), END]));
  await root.call(multiRead(getData("/d", true)));
  assert.equal(bed.server.tree.watches.isEmpty, true);
  await bed.stop();
});

test("watch flags set the watch of the single request, also inside a multiRead", async () => {
  const cases: [Request, string[]][] = [
    [exists("/d", true), ["event 3 /d"]],
    [getData("/d", true), ["event 3 /d"]],
    [exists("/d/new", true), ["event 1 /d/new"]],
    [getData("/d/new", true), []],
    [getChildren("/d", true), ["event 4 /d"]],
    [getChildren2("/d", 1), ["event 4 /d"]],
    [filtered("/d", 2, 1), ["event 4 /d"]],
    [withData("/d", { watch: 1 }), ["event 4 /d"]],
    [withData("/d"), []],
  ];
  for (const [at, [part, events]] of cases.entries()) {
    for (const sent of [part, multiRead(getData("/none"), part)]) {
      const { bed, root, client } = await start();
      await client.call(sent);
      client.take();
      for (const change of [setData("/d", "x"), create("/d/new")]) await root.call(change);
      assert.deepEqual(summarizePackets(client.take()), events, `case ${at}, op ${sent.type}`);
      await bed.stop();
    }
  }
});

test("a list of unknown cost is not queued behind a write, and still sees it", async () => {
  const cases: [sent: Request, isQueued: boolean][] = [
    [filtered("/d", 0), true],
    [multiRead(exists("/d"), getChildren2("/d"), filtered("/d", 0)), true],
    [filtered("/d", 1), false],
    [withData("/d"), false],
    [multiRead(exists("/d"), getChildren2("/d"), filtered("/d", 0), withData("/d")), false],
  ];
  for (const [at, [sent, isQueued]] of cases.entries()) {
    const { bed, client } = await start();
    const { immediateReads } = bed.server.stats.pipeline;
    const before = immediateReads.count;
    client.sendBatch(create("/d/new"), sent);
    await bed.settle();
    assert.equal(immediateReads.count === before, isQueued, `case ${at}`);
    assert.ok(Buffer.from(client.replies[1]?.body ?? []).includes("new"), `case ${at}`);
    await bed.stop();
  }
});

test("the lists are counted in the metrics", async () => {
  const { bed, client } = await start();
  for (const sent of [filtered("/d", 1), withData("/d"), withData("/d")]) await client.call(sent);
  const counts = (await bed.fourLetterWord("mntr")).match(/zk_op_count_list_(filtered|with_data)\t\d+/g);
  assert.deepEqual(
    counts?.map((line) => line.slice("zk_op_count_list_".length)),
    ["filtered\t1", "with_data\t2"],
  );
  await bed.stop();
});

test("the operations of other servers that Vivarium does not have are unknown requests", async () => {
  const { bed } = await start();
  for (const type of [71, 504, 505, 507]) {
    const client = await bed.client();
    assert.equal(await client.outcome(request(type, "/d", 0, 0, 0, 1)), "UNIMPLEMENTED", `op ${type}`);
  }
  await bed.stop();
});

test("with extensionsEnabled=false, a list is an unknown request", async () => {
  const { bed } = await start({ extensionsEnabled: false }, null);
  for (const sent of [filtered("/d", 0), withData("/d")]) {
    const client = await bed.client();
    assert.deepEqual([await client.outcome(sent), client.isClosed], ["UNIMPLEMENTED", true]);
  }
  await bed.stop();
});
