/** ClickHouse Keeper's ops 501 to 503 on a standalone server, sent as raw frames. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { decode } from "@vivarium/core/jute";
import {
  type ACL,
  ANYONE,
  CreateMode,
  errorName,
  type MultiOp,
  MultiResponse,
  OpCode,
  opName,
  Perms,
  ROLES_PATH,
  Stat,
  VirtualPath,
} from "@vivarium/core/protocol";
import {
  addWatch,
  alone,
  checkNotExists,
  create,
  createBody,
  createIfNotExists,
  exists,
  getData,
  multi,
  type RawClient,
  type Reply,
  raw,
  removeRecursive,
  setACL,
  setData,
  summarizePackets,
  sync,
} from "@vivarium/test-support";
import { type Settings, TestBed } from "../service/testing/test-bed.ts";
import { NONE, ROOT } from "../tree/index.ts";

const { EPHEMERAL, CONTAINER } = CreateMode;
const without = (perms: number): ACL[] => [{ perms: Perms.ALL & ~perms, id: ANYONE }];
const createOp = (path: string): MultiOp => ({ type: OpCode.create, ...createBody(path) });
const deleteOp = (path: string): MultiOp => ({ type: OpCode.delete, path, version: -1 });

async function start(settings: Settings = {}) {
  const bed = await TestBed.start(settings);
  const client = await bed.client();
  assert.equal(await client.outcome(getData(VirtualPath.keeperFeatureFlags)), "OK");
  return { bed, client };
}

function pathsIn({ server: { tree } }: TestBed): string[] {
  const paths: string[] = [];
  for (let node = tree.nodes.firstChild(ROOT); node !== NONE; node = tree.nodes.nextInSubtree(node, ROOT)) {
    paths.push(tree.nodes.path(node));
  }
  return paths;
}

/** The name of each part's op code, or of its error if the multi failed. */
function partsOf({ err, body }: Reply): string[] {
  assert.equal(errorName(err), "OK");
  return decode(MultiResponse, body).map((part) =>
    part.type === OpCode.error ? errorName(part.err) : opName(part.type),
  );
}

async function statOf(client: RawClient, path: string): Promise<Stat> {
  return decode(Stat, (await client.call(exists(path))).body);
}

const SETUP = [
  ...["/a", "/a/b", "/a/b/c", "/a/d", "/leaf", "/mixed"].map((path) => create(path)),
  setData("/leaf", "version 1"),
  create("/ephemeral", { mode: EPHEMERAL }),
  create("/mixed/leaf", { acl: without(Perms.DELETE) }),
  create("/unreadable", { acl: without(Perms.READ) }),
  create("/frozen"),
  create("/frozen/child"),
  setACL("/frozen", without(Perms.CREATE | Perms.DELETE)),
];
const ALL_OF_A = ["-/a", "-/a/b", "-/a/b/c", "-/a/d"];

/** Each row has a title, an operation, its result, and the nodes that it creates (+) or deletes (-). */
const CASES: [string, MultiOp, string, string[]?][] = [
  ["a missing node", checkNotExists("/new"), "OK"],
  ["a missing parent", checkNotExists("/new/x"), "OK"],
  ["an existing node", checkNotExists("/leaf"), "NODEEXISTS"],
  ["the same version", checkNotExists("/leaf", 1), "NODEEXISTS"],
  ["another version", checkNotExists("/leaf", 0), "OK"],
  ["an unreadable node of another version", checkNotExists("/unreadable", 5), "NOAUTH"],
  ["an invalid path", checkNotExists("leaf"), "BADARGUMENTS"],

  ["a missing node", createIfNotExists("/new"), "OK", ["+/new"]],
  ["an existing node", createIfNotExists("/leaf", { data: "other", mode: EPHEMERAL }), "OK"],
  ["the root", createIfNotExists("/"), "OK"],
  ["an existing node and an invalid ACL", createIfNotExists("/leaf", { acl: [] }), "OK"],
  ["a missing node and an invalid ACL", createIfNotExists("/new", { acl: [] }), "INVALIDACL"],
  ["a missing parent", createIfNotExists("/new/x", { acl: [] }), "NONODE"],
  ["an existing node without CREATE on its parent", createIfNotExists("/frozen/child"), "NOAUTH"],
  ["an ephemeral parent", createIfNotExists("/ephemeral/x"), "NOCHILDRENFOREPHEMERALS"],
  ["a sequential mode", createIfNotExists("/leaf", { mode: CreateMode.PERSISTENT_SEQUENTIAL }), "BADARGUMENTS"],
  ["a TTL mode", createIfNotExists("/leaf", { mode: CreateMode.PERSISTENT_WITH_TTL }), "BADARGUMENTS"],
  ["an unknown mode", createIfNotExists("/leaf", { mode: 99 }), "BADARGUMENTS"],
  ["an invalid path", createIfNotExists("/a/"), "BADARGUMENTS"],
  ["the roles node", createIfNotExists(ROLES_PATH, { data: "{}" }), "NOAUTH"],

  ["a subtree at the limit", removeRecursive("/a", 4), "OK", ALL_OF_A],
  ["the highest unsigned limit", removeRecursive("/a", -1), "OK", ALL_OF_A],
  ["a subtree above the limit", removeRecursive("/a", 3), "NOTEMPTY"],
  ["a subtree and the limit 0", removeRecursive("/a/b", 0), "NOTEMPTY"],
  ["a leaf and the limit 0", removeRecursive("/leaf", 0), "OK", ["-/leaf"]],
  ["a missing node", removeRecursive("/new"), "OK"],
  ["a missing parent", removeRecursive("/new/x"), "OK"],
  ["a missing node without DELETE on its parent", removeRecursive("/frozen/new"), "NOAUTH"],
  ["a leaf without DELETE in its own ACL", removeRecursive("/mixed"), "NOAUTH"],
  ["an unreadable node", removeRecursive("/unreadable"), "OK", ["-/unreadable"]],
  ["the root", removeRecursive("/"), "BADARGUMENTS"],
  ["the empty path", removeRecursive(""), "BADARGUMENTS"],
  ["/zookeeper", removeRecursive("/zookeeper"), "BADARGUMENTS"],
  ["the roles node", removeRecursive(ROLES_PATH), "BADARGUMENTS"],
  ["a name that starts like /zookeeper", removeRecursive("/zookeepers"), "OK"],
];

for (const [title, op, expected, changes = []] of CASES) {
  test(`${opName(op.type)} with ${title} gives ${expected}, alone and in a multi`, async () => {
    for (const isAlone of [true, false]) {
      const { bed, client } = await start();
      client.sendBatch(...SETUP, addWatch("/", 1));
      await bed.settle();
      client.take();
      const [before, digest] = [pathsIn(bed), bed.server.tree.digest()];
      const reply = await client.call(isAlone ? alone(op) : multi(op));
      if (isAlone) assert.equal(errorName(reply.err), expected);
      else assert.deepEqual(partsOf(reply), [expected === "OK" ? opName(op.type) : expected]);
      const after = pathsIn(bed);
      const created = after.filter((path) => !before.includes(path)).map((path) => `+${path}`);
      const deleted = before.filter((path) => !after.includes(path)).map((path) => `-${path}`);
      assert.deepEqual([...created, ...deleted].sort(), changes);
      assert.equal(bed.server.tree.digest() === digest, changes.length === 0);
      const visibleChanges = changes.filter((change) => change !== "-/unreadable");
      assert.equal(client.take().filter(({ kind }) => kind === "event").length, visibleChanges.length);
      assert.deepEqual(bed.logged("error"), []);
    }
  });
}

const hex = (text: string): Uint8Array => Buffer.from(text.replaceAll(" ", ""), "hex");
const PATH = "00000002 2f6e";
const OPEN_ACL = "00000001 0000001f 00000005 776f726c64 00000006 616e796f6e65";

test("requests and replies have Keeper's byte layout", async () => {
  const { client } = await start();
  // Each row has the op code, the request's record and the reply's body.
  const steps: [number, string, string][] = [
    [501, `${PATH} ffffffff`, ""],
    [502, `${PATH} 00000001 78 ${OPEN_ACL} 00000000`, PATH],
    [502, `${PATH} 00000001 79 ${OPEN_ACL} 00000000`, PATH],
    [503, `${PATH} 000003e8`, ""],
  ];
  for (const [type, record, body] of steps) {
    const reply = await client.call(raw(type, hex(record)));
    assert.deepEqual([type, reply.err, Buffer.from(reply.body)], [type, 0, hex(body)]);
  }
  const header = (type: number) => `${type.toString(16).padStart(8, "0")} 00`;
  const end = "ffffffff 01 ffffffff";
  const parts = steps.map(([type, record]) => `${header(type)} ffffffff ${record}`).join("");
  const reply = await client.call(raw(OpCode.multi, hex(parts + end)));
  const results = steps.map(([type, , body]) => `${header(type)} 00000000 ${body}`).join("");
  assert.deepEqual(Buffer.from(reply.body), hex(results + end));
});

test("createIfNotExists creates ephemeral and container nodes", async () => {
  const { bed, client } = await start();
  await client.call(alone(createIfNotExists("/e", { mode: EPHEMERAL })));
  await client.call(multi(createIfNotExists("/c", { mode: CONTAINER }), createOp("/c/x"), deleteOp("/c/x")));
  assert.equal((await statOf(client, "/e")).ephemeralOwner, client.session.sessionId);
  assert.deepEqual(bed.server.tree.reapCandidates(0, { maxNeverUsedMs: 0 }), ["/c"]);
});

test("the parts of a multi see each other's effects, and each gets one result", async () => {
  const { bed, client } = await start();
  await client.call(multi(createOp("/a"), createOp("/a/old")));
  const ops: MultiOp[] = [
    { type: OpCode.delete, path: "/a/old", version: -1 },
    createOp("/a/new"),
    createIfNotExists("/a/new/x"),
    removeRecursive("/a", 3),
    checkNotExists("/a"),
    createIfNotExists("/a"),
    createOp("/a/again"),
    removeRecursive("/a", 2),
    createOp("/b"),
    { type: OpCode.setData, path: "/b", data: null, version: 0 },
    deleteOp("/b"),
  ];
  assert.deepEqual(
    partsOf(await client.call(multi(...ops))),
    ops.map(({ type }) => opName(type)),
  );
  assert.deepEqual(
    pathsIn(bed).filter((path) => !path.startsWith("/zookeeper")),
    [],
  );
});

test("a failed multi has one error for each part and changes nothing", async () => {
  const { bed, client } = await start();
  await client.call(multi(createOp("/a"), createOp("/a/b"), createOp("/a/b/c")));
  const digest = bed.server.tree.digest();
  const reply = await client.call(
    multi(removeRecursive("/a"), createIfNotExists("/a"), checkNotExists("/a"), deleteOp("/a")),
  );
  assert.deepEqual(partsOf(reply), ["OK", "OK", "NODEEXISTS", "RUNTIMEINCONSISTENCY"]);
  assert.equal(bed.server.tree.digest(), digest);
  assert.equal(await client.outcome(alone(removeRecursive("/a", 3))), "OK");
  assert.deepEqual(bed.logged("error"), []);
});

test("one of Keeper's parts is found behind every kind of Apache's parts", async () => {
  const { client } = await start({ extendedTypesEnabled: true });
  const acl = [...without(Perms.ADMIN), ...without(Perms.WRITE)];
  const ops: MultiOp[] = [
    { type: OpCode.create, ...createBody("/a", { acl }), data: null },
    { type: OpCode.create2, ...createBody("/b", { data: "x" }) },
    { type: OpCode.createContainer, ...createBody("/c", { mode: CONTAINER }) },
    { type: OpCode.createTTL, ...createBody("/d", { mode: CreateMode.PERSISTENT_WITH_TTL }), ttl: 1000n },
    { type: OpCode.setData, path: "/b", data: hex("00"), version: -1 },
    { type: OpCode.check, path: "/b", version: 1 },
    { type: OpCode.delete, path: "/b", version: 1 },
  ];
  assert.equal(partsOf(await client.call(multi(...ops, checkNotExists("/b")))).at(-1), "checkNotExists");
});

test("a recursive delete fires the events of ordinary deletes, children first and before its reply", async () => {
  const { bed, client } = await start();
  const other = await bed.client();
  await client.call(multi(createOp("/a"), createOp("/a/b")));
  await other.call(create("/a/b/lock", { mode: EPHEMERAL }));
  await client.call(addWatch("/a", 1));
  client.take();
  const { xid } = await client.call(alone(removeRecursive("/a")));
  assert.deepEqual(summarizePackets(client.take()), ["event 2 /a/b/lock", "event 2 /a/b", "event 2 /a", `#${xid} OK`]);
  assert.deepEqual(bed.server.tree.ephemerals(other.session.sessionId), []);
});

test("recursiveDeleteMaxNodes limits the nodes of all parts together", async () => {
  const { client } = await start({ recursiveDeleteMaxNodes: 4 });
  await client.call(multi(...["/a", "/a/1", "/b", "/b/1", "/c"].map(createOp)));
  const [a, b, c] = ["/a", "/b", "/c"].map((path) => removeRecursive(path)) as [MultiOp, MultiOp, MultiOp];
  assert.deepEqual(partsOf(await client.call(multi(a, b, c))), ["OK", "OK", "NOTEMPTY"]);
  assert.deepEqual(partsOf(await client.call(multi(c, a, b))), ["OK", "OK", "NOTEMPTY"]);
  assert.deepEqual(partsOf(await client.call(multi(a, b))), ["removeRecursive", "removeRecursive"]);
});

test("quotas refuse a createIfNotExists only if it creates, and count a recursive delete", async () => {
  const { bed, client } = await start({ enforceQuota: true });
  const quota = "/zookeeper/quota/q";
  client.sendBatch(
    create("/q"),
    create(quota),
    create(`${quota}/zookeeper_limits`, { data: "count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=3" }),
  );
  client.sendBatch(create(`${quota}/zookeeper_stats`, { data: "count=0,bytes=0" }), create("/q/a"), create("/q/a/b"));
  await bed.settle();
  assert.equal(await client.outcome(alone(createIfNotExists("/q/a"))), "OK");
  assert.equal(await client.outcome(alone(createIfNotExists("/q/new"))), "QUOTAEXCEEDED");
  assert.equal(await client.outcome(alone(removeRecursive("/q/a"))), "OK");
  for (const path of ["/q/1", "/q/2"]) assert.equal(await client.outcome(alone(createIfNotExists(path))), "OK");
  const replace = [createIfNotExists("/q/3"), removeRecursive("/q/1")];
  const refused = await client.call(
    multi(removeRecursive("/q/2"), ...replace, createIfNotExists("/q/4"), createIfNotExists("/q/5")),
  );
  assert.deepEqual(partsOf(refused), ["OK", "OK", "OK", "OK", "QUOTAEXCEEDED"]);
  assert.equal(partsOf(await client.call(multi(...replace))).at(-1), "removeRecursive");
});

test("the audit log has each write that was sent alone, and every node that a write changed", async () => {
  const { bed, client } = await start({ "audit.enable": true });
  const requests = [
    alone(createIfNotExists("/a", { mode: CONTAINER })),
    alone(createIfNotExists("/a")),
    multi(createIfNotExists("/a/b"), createIfNotExists("/c"), deleteOp("/c"), removeRecursive("/c")),
    multi(removeRecursive("/a"), checkNotExists("/")),
    alone(checkNotExists("/a")),
    alone(removeRecursive("/a", 1)),
    alone(removeRecursive("/a")),
  ];
  for (const request of requests) await client.call(request);
  const events = bed.logs.records
    .filter(({ message }) => message === "audit")
    .map(({ fields }) =>
      ["operation", "znode", "znode_type", "result"].flatMap((name) => fields[name] ?? []).join(" "),
    );
  assert.deepEqual(events.slice(1), [
    "createIfNotExists /a container success",
    "create /a container success",
    "createIfNotExists /a persistent success",
    "create /a/b persistent success",
    "create /c persistent success",
    "delete /c success",
    "multiOperation failure",
    "removeRecursive /a failure",
    "removeRecursive /a success",
    "delete /a/b success",
    "delete /a success",
  ]);
});

test("a recursive delete counts as a write of jute.maxbuffer bytes in flight", async (t) => {
  setInternalSizes({ heavyWriteWindowBytes: 2_000_000 });
  t.after(() => setInternalSizes({}));
  const { bed, client } = await start();
  const { pipeline } = bed.server.stats;
  const before = pipeline.writesSubmitted;
  const submittedAtReplies: number[] = [];
  client.onPacket = () => void submittedAtReplies.push(pipeline.writesSubmitted - before);
  client.sendBatch(...Array.from({ length: 10 }, () => alone(removeRecursive("/a"))));
  await bed.settle();
  assert.equal(submittedAtReplies.length, 10);
  // Two writes fit. The next two can be submitted before the replies to the first two arrive.
  assert.ok((submittedAtReplies[0] as number) <= 4, `writes submitted at each reply: ${submittedAtReplies}`);
});

test("writes that wait behind a sync are answered in order", async () => {
  const { bed, client } = await start();
  client.take();
  const [add, drop] = [multi(createIfNotExists("/a"), createOp("/a/b")), alone(removeRecursive("/a"))];
  const check = alone(checkNotExists("/a"));
  client.sendBatch(add, sync("/"), check, drop, check, add, drop, drop, add, check);
  await bed.settle();
  const outcomes = client.replies.map(({ err }) => errorName(err));
  assert.deepEqual(outcomes, ["OK", "OK", "NODEEXISTS", "OK", "OK", "OK", "OK", "OK", "OK", "NODEEXISTS"]);
});

test("a multi may use Keeper's parts only after its connection has opted in", async () => {
  const bed = await TestBed.start();
  const client = await bed.client();
  assert.equal(await client.outcome(multi(createIfNotExists("/a"))), "MARSHALLINGERROR");
  assert.equal(await client.outcome(exists("/a")), "NONODE");
  await client.call(getData(VirtualPath.extensions));
  assert.deepEqual(partsOf(await client.call(multi(createIfNotExists("/a")))), ["createIfNotExists"]);
});

test("a truncated request or a null path gives MARSHALLINGERROR and changes nothing", async () => {
  const { bed, client } = await start();
  const ops = [createIfNotExists("/a"), checkNotExists("/b"), removeRecursive("/b")];
  const digest = bed.server.tree.digest();
  client.take();
  for (const { type, record } of [...ops.map(alone), multi(...ops)]) {
    for (let length = 0; length < record.length; length++) client.send(raw(type, record.subarray(0, length)));
  }
  for (const op of ops) client.send(alone({ ...op, path: null as unknown as string }));
  client.send(multi(createIfNotExists("/a"), { type: OpCode.getData, path: "/a", watch: false }));
  assert.equal(await client.outcome(exists("/")), "OK");
  assert.deepEqual(
    new Set(client.replies.slice(0, -1).map(({ err }) => errorName(err))),
    new Set(["MARSHALLINGERROR"]),
  );
  assert.equal(bed.server.tree.digest(), digest);
});

test("with extensions disabled, each operation is refused and its connection is closed", async () => {
  const bed = await TestBed.start({ extensionsEnabled: false });
  for (const build of [checkNotExists, createIfNotExists, removeRecursive]) {
    const client = await bed.client();
    assert.equal(await client.outcome(alone(build("/a"))), "UNIMPLEMENTED");
    assert.equal(client.isClosed, true);
  }
});

test("a restarted server replays the writes to the same tree", async () => {
  const { bed, client } = await start();
  client.sendBatch(...SETUP, ...CASES.map(([, op]) => multi(op)));
  await bed.settle();
  const digest = bed.server.tree.digest();
  bed.kill();
  await bed.start();
  assert.equal(bed.server.tree.digest(), digest);
  assert.deepEqual(bed.logged("error"), []);
});
