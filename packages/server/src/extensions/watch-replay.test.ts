import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "@vivarium/core/jute";
import {
  type ACL,
  AddWatchMode,
  CONFIG_PATH,
  CreateMode,
  ExtendedOp,
  GET_EVENTS_MAX_PATHS,
  GetEventsRequest,
  GetEventsResponse,
  OPEN_ACL_UNSAFE,
  OpCode,
  Perms,
  ROLES_PATH,
  VirtualPath,
} from "@vivarium/core/protocol";
import {
  addWatch,
  auth,
  closeSession,
  create,
  createBody,
  dataOf,
  getData,
  multi,
  ping,
  type RawClient,
  type Request,
  raw,
  remove,
  setACL,
  setData,
} from "@vivarium/test-support";
import { type Settings, TestBed } from "../service/testing/test-bed.ts";

const SUPER = { "DigestAuthenticationProvider.superDigest": "super:xQJmxLMiHGwaqBvst5y6rkB6HQs=" };
const PRIVATE: ACL[] = [{ perms: Perms.ALL, id: { scheme: "ip", id: "10.9.9.9" } }];
const TYPES = ["", "created", "deleted", "dataChanged", "childrenChanged"];
const STATUSES = ["done", "more", "gap"];

const getEvents = (request: Partial<GetEventsRequest>): Request => {
  const defaults = { fromZxid: 1, fromChange: 0, maxReplyBytes: 1 << 20, persistentPaths: [], recursivePaths: [] };
  return raw(ExtendedOp.getEvents, encode(GetEventsRequest, { ...defaults, ...request }));
};

/** Starts a server with the super user as `writer`, and an unauthenticated `reader`. */
async function setup(settings: Settings = {}) {
  const bed = await TestBed.start({ ...SUPER, ...settings });
  const [writer, reader] = [await bed.client(), await bed.client()];
  await writer.call(auth("digest", "super:admin"));
  const write = async (...requests: Request[]): Promise<void> => {
    for (const request of requests) assert.equal(await writer.outcome(request), "OK");
  };
  const nextZxid = async (): Promise<number> => (await reader.call(ping)).zxid + 1;
  return { bed, writer, reader, write, nextZxid };
}

/** Reads pages until the last one. */
async function replay(client: RawClient, request: Partial<GetEventsRequest>) {
  const events: GetEventsResponse["events"] = [];
  for (let pages = 1, next = request; ; pages++) {
    const page = decode(GetEventsResponse, (await client.call(getEvents(next))).body);
    events.push(...page.events);
    const status = STATUSES[page.status];
    const summary = [...events.map(({ type, path }) => `${TYPES[type]} ${path}`), status];
    if (status !== "more") return { events, pages, status, summary };
    next = { ...request, fromZxid: page.nextZxid, fromChange: page.nextChange };
  }
}

const watchSets: { persistentPaths?: string[]; recursivePaths?: string[]; maxReplyBytes?: number }[] = [
  { recursivePaths: ["/"] },
  { persistentPaths: ["/"] },
  { persistentPaths: ["/a"] },
  { recursivePaths: ["/a"] },
  { recursivePaths: ["/a/é"] },
  { persistentPaths: ["/a", "/a/é", "/missing"], recursivePaths: ["/a", "/ab"] },
  { persistentPaths: ["/a"], recursivePaths: ["/"], maxReplyBytes: 90 },
];
for (const watches of watchSets) {
  test(`a replay has exactly the events that live watches received: ${JSON.stringify(watches)}`, async () => {
    const { bed, reader, writer, write, nextZxid } = await setup();
    for (const path of watches.persistentPaths ?? []) await reader.call(addWatch(path, AddWatchMode.PERSISTENT));
    for (const path of watches.recursivePaths ?? [])
      await reader.call(addWatch(path, AddWatchMode.PERSISTENT_RECURSIVE));
    const fromZxid = await nextZxid();
    await write(create("/a"), create("/ab"), setData("/a", "1"), setData("/", "1"), create("/a/é"), create("/a/é/b"));
    await write(create("/a/private", { acl: PRIVATE }), setData("/a/private", "1"), remove("/a/private"));
    await write(
      multi(
        { type: OpCode.create, ...createBody("/a/m") },
        { type: OpCode.setData, path: "/a", data: null, version: -1 },
        { type: OpCode.setData, path: "/a", data: null, version: -1 },
        { type: OpCode.delete, path: "/a/m", version: -1 },
      ),
    );
    await writer.call(
      multi({ type: OpCode.create, ...createBody("/a/x") }, { type: OpCode.create, ...createBody("/a") }),
    );
    await write(setACL("/a", OPEN_ACL_UNSAFE), remove("/a/é/b"), remove("/a/é"));
    const owner = await bed.client();
    for (const path of ["/a/e1", "/e2"]) await owner.call(create(path, { mode: CreateMode.EPHEMERAL }));
    await owner.call(closeSession);
    await reader.call(ping);

    const live = reader.take().flatMap((p) => (p.kind === "event" ? { zxid: p.zxid, type: p.type, path: p.path } : []));
    assert.ok(live.length >= 4);
    const { events, status, pages } = await replay(reader, { ...watches, fromZxid });
    assert.deepEqual([events, status], [live, "done"]);
    assert.equal(pages > 1, watches.maxReplyBytes !== undefined);
    await bed.stop();
  });
}

const rolesFor = (paths: Record<string, string>) => JSON.stringify({ all: { members: ["world:anyone"], paths } });
const accessCases: { name: string; before?: Request[]; missed: Request[]; expected: string[] }[] = [
  {
    name: "an event that its ACL denied is omitted, even after a grant",
    missed: [create("/a/x", { acl: PRIVATE }), setData("/a/x", "1"), setACL("/a/x", OPEN_ACL_UNSAFE), remove("/a/x")],
    expected: ["childrenChanged /a", "deleted /a/x", "childrenChanged /a", "done"],
  },
  {
    name: "the ACL of a deleted node still applies",
    missed: [create("/a/x", { acl: PRIVATE }), remove("/a/x")],
    expected: ["childrenChanged /a", "childrenChanged /a", "done"],
  },
  {
    name: "the parent's event needs the parent's ACL",
    missed: [setACL("/a", PRIVATE), create("/a/x"), remove("/a/x"), setACL("/a", OPEN_ACL_UNSAFE)],
    expected: ["created /a/x", "deleted /a/x", "done"],
  },
  {
    name: "a revocation ends the replay with a gap",
    missed: [setData("/a", "1"), create("/a/x"), setACL("/a/x", PRIVATE), setData("/a", "2")],
    expected: ["dataChanged /a", "gap"],
  },
  {
    name: "an event that the roles deny is omitted",
    before: [create(ROLES_PATH, { data: rolesFor({ "/a/open": "r" }) })],
    missed: [create("/a/x"), create("/a/open")],
    expected: ["created /a/open", "done"],
  },
  {
    name: "changed roles do not reveal earlier events",
    before: [create(ROLES_PATH, { data: rolesFor({ "/a/open": "r" }) })],
    missed: [create("/a/x"), setData(ROLES_PATH, rolesFor({ "/**": "r" }))],
    expected: ["gap"],
  },
  {
    name: "deleted roles do not reveal earlier events",
    before: [create(ROLES_PATH, { data: rolesFor({ "/a/open": "r" }) })],
    missed: [create("/a/x"), remove(ROLES_PATH)],
    expected: ["gap"],
  },
  {
    name: "new roles do not hide earlier events without a gap",
    missed: [create("/a/x"), create(ROLES_PATH, { data: rolesFor({ "/a/open": "r" }) })],
    expected: ["gap"],
  },
];
for (const { name, before = [], missed, expected } of accessCases) {
  test(`access control: ${name}`, async () => {
    const { bed, reader, write, nextZxid } = await setup();
    await write(create("/a"), ...before);
    const fromZxid = await nextZxid();
    await write(...missed);
    const { summary } = await replay(reader, { fromZxid, persistentPaths: ["/a"], recursivePaths: ["/a"] });
    assert.deepEqual(summary, expected);
    await bed.stop();
  });
}

test("events older than the history give a gap, and the metrics count both outcomes", async () => {
  const { bed, reader, write, nextZxid } = await setup({ watchHistoryBytes: 8 * 2 * 23 });
  await write(create("/a"));
  const first = await nextZxid();
  for (let i = 0; i < 16; i++) await write(setData("/a", "1"));
  // The create and the first set were in the dropped chunk.
  assert.deepEqual((await replay(reader, { fromZxid: first, recursivePaths: ["/"] })).summary, ["gap"]);
  const { events, status } = await replay(reader, { fromZxid: first + 1, recursivePaths: ["/"] });
  assert.deepEqual([events.length, status], [15, "done"]);
  assert.deepEqual((await bed.fourLetterWord("mntr")).match(/^zk_watch_(history|replay).*$/gm)?.sort(), [
    "zk_watch_history_bytes\t368",
    "zk_watch_history_changes\t15",
    "zk_watch_replay_event_count\t15",
    "zk_watch_replay_gap_count\t1",
  ]);
  await bed.stop();
});

test("a restarted server replays only the changes since its start", async () => {
  const { bed, write, nextZxid } = await setup();
  await write(create("/a"));
  const fromZxid = await nextZxid();
  await bed.restart();
  const client = await bed.client();
  await client.call(create("/b"));
  assert.deepEqual((await replay(client, { fromZxid: fromZxid - 1, recursivePaths: ["/"] })).summary, ["gap"]);
  assert.deepEqual((await replay(client, { fromZxid, recursivePaths: ["/"] })).summary, ["created /b", "done"]);
  await bed.stop();
});

test("a page ends after a bounded scan, also within a transaction and without matching events", async () => {
  const { bed, reader, write, nextZxid } = await setup();
  const long = `/${"n".repeat(3000)}`;
  await write(create(long));
  const fromZxid = await nextZxid();
  const sets = Array.from({ length: 200 }, () => ({ type: OpCode.setData, path: long, data: null, version: -1 }));
  await write(multi(...sets), multi(...sets), create("/b"));
  const other = await replay(reader, { fromZxid, recursivePaths: ["/b"] });
  assert.deepEqual([other.summary, other.pages], [["created /b", "done"], 2]);
  const all = await replay(reader, { fromZxid, recursivePaths: ["/"] });
  assert.deepEqual([all.events.length, all.pages], [401, 11]);
  await bed.stop();
});

/** Writes 400 changes of a node with a long name, which take 11 pages to decode. Returns the zxid of the first. */
async function writeLongHistory({ write, nextZxid }: Awaited<ReturnType<typeof setup>>): Promise<number> {
  const path = `/é/${"n".repeat(3000)}`;
  await write(create("/é"), create(path));
  const fromZxid = await nextZxid();
  const sets = Array.from({ length: 200 }, () => ({ type: OpCode.setData, path, data: null, version: -1 }));
  await write(multi(...sets), multi(...sets));
  return fromZxid;
}

test("changes that match no watch are skipped without decoding", async () => {
  const t = await setup();
  const fromZxid = await writeLongHistory(t);
  for (const watches of [
    { recursivePaths: ["/config", "/services"] },
    { recursivePaths: ["/è", "/é/n"] },
    { persistentPaths: ["/", "/é"] },
  ]) {
    const { summary, pages } = await replay(t.reader, { fromZxid, ...watches });
    assert.deepEqual([summary, pages], [["done"], 2], JSON.stringify(watches));
  }
  await t.bed.stop();
});

test("replays beyond the budget get a gap, and one connection cannot use it up", async () => {
  const t = await setup();
  const request = { fromZxid: await writeLongHistory(t), recursivePaths: ["/"] };
  const statusOf = async (client: RawClient) => (await replay(client, request)).status;
  const exhaust = async (client: RawClient): Promise<void> => {
    for (let replays = 0; (await statusOf(client)) === "done"; replays++) assert.ok(replays < 30, "there is no limit");
  };
  await exhaust(t.reader);
  assert.equal(await statusOf(await t.bed.client()), "done");

  await exhaust(await t.bed.client());
  const late = await t.bed.client();
  assert.equal(await statusOf(late), "gap");
  const recent = await t.nextZxid();
  await t.write(create("/b"));
  assert.deepEqual((await replay(late, { ...request, fromZxid: recent })).summary, ["created /b", "done"]);

  for (let round = 0; round < 3; round++) {
    await t.bed.clock.run(200);
    await exhaust(t.reader);
  }
  assert.equal(await statusOf(late), "done");
  await t.bed.stop();
});

test("unusual requests get a gap or an error, and the connection stays open", async () => {
  const { bed, reader, write, nextZxid } = await setup();
  await write(create("/a"));
  const fromZxid = await nextZxid();
  const recursivePaths = ["/"];
  const cases: [Partial<GetEventsRequest>, string][] = [
    [{ fromZxid }, "done"],
    [{ fromZxid: fromZxid + 1 }, "gap"],
    [{ fromZxid: -1 }, "gap"],
    [{ fromZxid: fromZxid - 1, fromChange: 7 }, "done"],
    [{ fromZxid: fromZxid - 1, maxReplyBytes: 50 }, "gap"],
    [{ fromZxid: fromZxid - 1, recursivePaths: [] }, "done"],
    [{ fromZxid: fromZxid - 1, recursivePaths: ["", "a", "//"] }, "done"],
  ];
  for (const [request, status] of cases)
    assert.deepEqual((await replay(reader, { recursivePaths, ...request })).summary, [status], JSON.stringify(request));
  const persistentPaths = Array.from({ length: GET_EVENTS_MAX_PATHS }, () => "/a");
  assert.equal(await reader.outcome(getEvents({ persistentPaths })), "OK");
  assert.equal(await reader.outcome(getEvents({ persistentPaths, recursivePaths })), "BADARGUMENTS");
  assert.equal(await reader.outcome(getEvents({ fromChange: -1 })), "BADARGUMENTS");
  assert.equal(await reader.outcome(raw(ExtendedOp.getEvents)), "MARSHALLINGERROR");
  await bed.stop();
});

test("storing the configuration at the start of a term is not recorded", async () => {
  const { bed, reader, write, nextZxid } = await setup();
  const fromZxid = await nextZxid();
  bed.server?.tree.setConfig(new Uint8Array(0), 2 ** 32, 0);
  await write(create("/a"));
  const { summary } = await replay(reader, { fromZxid, recursivePaths: ["/a", CONFIG_PATH] });
  assert.deepEqual(summary, ["created /a", "done"]);
  await bed.stop();
});

for (const [watchHistoryBytes, outcome] of [
  [1024, "OK"],
  [0, "UNIMPLEMENTED"],
] as const) {
  test(`with watchHistoryBytes=${watchHistoryBytes}, getEvents is ${outcome} and the features say so`, async () => {
    const { bed, reader } = await setup({ watchHistoryBytes });
    const features = dataOf(await reader.call(getData(VirtualPath.extensions)));
    assert.equal(features.includes("watch-replay"), outcome === "OK");
    assert.equal(await reader.outcome(getEvents({})), outcome);
    await bed.stop();
  });
}
