/** Tests ops 603 and 71 with raw frames against a complete server. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { decode, encode } from "@vivarium/core/jute";
import {
  ErrorCode,
  ExtendedOp,
  GetChildrenPaginatedRequest,
  GetChildrenPaginatedResponse,
  ListChildrenRequest,
  ListChildrenResponse,
  OpCode,
  SnapshotNode,
  ZERO_STAT,
} from "@vivarium/core/protocol";
import { create, createBody, multi, type RawClient, raw, remove, setData } from "@vivarium/test-support";
import { type Settings, TestBed } from "../service/testing/test-bed.ts";
import { NONE, OPEN_ACL_ID, SnapshotLoader, WHOLE_LIST } from "../tree/index.ts";

const FIRST_PAGE = { path: "/p", afterCzxid: -1, afterName: "", maxCzxid: -1, limit: 100, watch: false };
const list = (fields: Partial<ListChildrenRequest> = {}) =>
  raw(ExtendedOp.listChildren, encode(ListChildrenRequest, { ...FIRST_PAGE, ...fields }));
const FIRST_PAGINATED = { path: "/p", maxReturned: 100, minCzxid: 0, czxidOffset: 0, watch: false };
const paginated = (fields: Partial<GetChildrenPaginatedRequest> = {}) =>
  raw(ExtendedOp.getChildrenPaginated, encode(GetChildrenPaginatedRequest, { ...FIRST_PAGINATED, ...fields }));

const numbered = (count: number) => Array.from({ length: count }, (_, nth) => String(nth).padStart(5, "0"));
const createAll = (names: readonly string[]) =>
  multi(...names.map((name) => ({ type: OpCode.create, ...createBody(`/p/${name}`) })));
const eventsOf = (client: RawClient) => client.take().flatMap((packet) => (packet.kind === "event" ? packet.path : []));

/** Starts a server with the parent /p. Each group of names is created by one transaction. */
async function start(groups: readonly (readonly string[])[], settings: Settings = {}) {
  const bed = await TestBed.start(settings);
  const client = await bed.client();
  await client.call(create("/p"));
  const zxids: number[] = [];
  for (const names of groups) zxids.push((await client.call(createAll(names))).zxid);
  return { bed, client, zxids };
}

async function readPage(client: RawClient, fields: Partial<ListChildrenRequest> = {}) {
  const { err, body } = await client.call(list(fields));
  assert.equal(err, ErrorCode.OK);
  const { children, maxCzxid, more } = decode(ListChildrenResponse, body);
  const last = children.at(-1);
  const next = { ...fields, afterCzxid: last?.czxid ?? -1, afterName: last?.name ?? "", maxCzxid };
  return { names: children.map(({ name }) => name), more, next };
}

async function readPages(client: RawClient, fields: Partial<ListChildrenRequest> = {}): Promise<string[][]> {
  const { names, more, next } = await readPage(client, fields);
  return more ? [names, ...(await readPages(client, next))] : [names];
}

async function readPaginated(client: RawClient, fields: Partial<GetChildrenPaginatedRequest> = {}) {
  const { err, body } = await client.call(paginated(fields));
  assert.equal(err, ErrorCode.OK);
  const { children, nextCzxid, nextOffset } = decode(GetChildrenPaginatedResponse, body);
  return { children, minCzxid: nextCzxid, czxidOffset: nextOffset };
}

const GROUPS = [["z"], ["é", "b", "ab", "a"], ["c"]];

for (const [title, sizes, limit, pages] of [
  ["listChildren orders by czxid, then by name", {}, 100, ["z a ab b é c"]],
  ["a page of listChildren ends at its limit, also within one czxid", {}, 2, ["z a", "ab b", "é c"]],
  ["a page of listChildren ends at its size limit", { childrenPageBytes: 40 }, 100, ["z a ab", "b é c"]],
  ["a page has one name even if it is too large", { childrenPageBytes: 1 }, 9, ["z", "a", "ab", "b", "é", "c"]],
] as const) {
  test(title, async (t) => {
    setInternalSizes(sizes);
    t.after(() => setInternalSizes({}));
    const { client } = await start(GROUPS);
    assert.deepEqual(
      (await readPages(client, { limit })).map((names) => names.join(" ")),
      pages,
    );
  });
}

test("listChildren lists the root, and a node without children", async () => {
  const { client } = await start([]);
  assert.deepEqual(await readPages(client, { path: "/", limit: 1 }), [["zookeeper"], ["p"]]);
  assert.deepEqual(await readPages(client), [[]]);
});

test("listChildren continues after a deleted child, and omits children that were created after the first page", async () => {
  const { client } = await start([["a", "b", "c", "d"]]);
  const { next } = await readPage(client, { limit: 2 });
  for (const request of [remove("/p/a"), remove("/p/b"), create("/p/a"), create("/p/e")]) await client.call(request);
  assert.deepEqual(await readPages(client, next), [["c", "d"]]);
});

test("a cursor stays valid across a restart, and a page never exceeds 10,000 names", async (t) => {
  setInternalSizes({ childrenPageBytes: 1 << 20 });
  t.after(() => setInternalSizes({}));
  const names = numbered(10_500);
  const { bed, client } = await start([[...names].reverse()], { snapCount: 2 });
  const first = await readPage(client, { limit: WHOLE_LIST });
  assert.deepEqual(first.names, names.slice(0, 10_000));
  await bed.restart();
  assert.deepEqual(await readPages(await bed.client(), first.next), [names.slice(10_000)]);
  const { nodes } = bed.server.tree;
  const parent = nodes.findPath("/p");
  assert.equal(nodes.sortedChildren(parent), nodes.sortedChildren(parent), "the parent has an index");
});

test("a snapshot with children in another order is indexed when loading ends", () => {
  const loader = new SnapshotLoader(
    { extendedTypes: true, emulate353Ttl: false, digest: true, indexesChildren: true },
    9,
  );
  const load = (path: string, czxid: number) =>
    loader.node(SnapshotNode.of(Buffer.from(path), null, OPEN_ACL_ID, { ...ZERO_STAT, czxid }));
  const names = numbered(3000);
  load("", 0);
  for (const nth of names.keys()) {
    const index = (nth * 1237) % names.length;
    load(`/${names[index]}`, 1 + Math.floor(index / 10));
  }
  const { nodes } = loader.finish();
  const root = nodes.findPath("/");
  assert.equal(nodes.sortedChildren(root), nodes.sortedChildren(root), "the parent has an index");
  const listed: string[] = [];
  const iterator = nodes.sortedChildren(root).after({ czxid: 0, bytes: new Uint8Array(0), start: 0, end: 0 });
  for (; iterator.child !== NONE; iterator.advance()) listed.push(nodes.name(iterator.child));
  assert.deepEqual(listed, names);
});

for (const [title, request, outcome] of [
  ["listChildren of a missing node", list({ path: "/none", watch: true }), "NONODE"],
  ["listChildren with a limit of 0", list({ limit: 0, watch: true }), "BADARGUMENTS"],
  ["listChildren with a negative bound", list({ maxCzxid: -2, watch: true }), "BADARGUMENTS"],
  ["listChildren on a server that is behind", list({ maxCzxid: 1000, watch: true }), "BADVERSION"],
  ["listChildren on a server that lacks the parent so far", list({ path: "/none", maxCzxid: 1000 }), "BADVERSION"],
  ["a truncated listChildren", raw(ExtendedOp.listChildren, list().record.subarray(0, 20)), "MARSHALLINGERROR"],
  ["op 71 for a missing node", paginated({ path: "/none", watch: true }), "NONODE"],
  ["op 71 with a limit of 0", paginated({ maxReturned: 0, watch: true }), "BADARGUMENTS"],
  ["op 71 with a null path", raw(71, Buffer.from(`ffffffff${"00".repeat(17)}`, "hex")), "MARSHALLINGERROR"],
] as const) {
  test(`${title} gives ${outcome}, and sets no watch`, async () => {
    const { client } = await start([["a"]]);
    assert.equal(await client.outcome(request), outcome);
    for (const path of ["/p/b", "/none", "/none/a"]) await client.call(create(path));
    assert.deepEqual(eventsOf(client), []);
  });
}

for (const request of [list(), paginated()]) {
  test(`op ${request.type} is UNIMPLEMENTED if extensions are disabled`, async () => {
    const { client } = await start([], { extensionsEnabled: false });
    assert.equal(await client.outcome(request), "UNIMPLEMENTED");
  });
}

for (const [title, request, events] of [
  ["listChildren sets its watch with any page", list({ limit: 1, watch: true }), ["/p"]],
  ["op 71 sets no watch before the last page", paginated({ maxReturned: 1, watch: true }), []],
  ["op 71 sets its watch with the last page", paginated({ maxReturned: 2, watch: true }), ["/p"]],
  ["op 71 sets its watch with a whole list", paginated({ maxReturned: WHOLE_LIST, watch: true }), ["/p"]],
] as const) {
  test(title, async () => {
    const { client } = await start([["a", "b"]]);
    await client.call(request);
    await client.call(create("/p/c"));
    assert.deepEqual(eventsOf(client), events);
  });
}

test("op 71 has LinkedIn's layout", async () => {
  const { client, zxids } = await start([["b", "a"]]);
  // path "/p", maxReturned 1, minCzxid 0, czxidOffset 0, no watch
  const request = Buffer.from("000000022f70 00000001 0000000000000000 00000000 00".replaceAll(" ", ""), "hex");
  const reply = Buffer.from((await client.call(raw(71, request))).body);
  assert.equal(reply.subarray(0, 9).toString("hex"), "000000010000000161");
  const afterStat = reply.subarray(9 + 68);
  assert.deepEqual([afterStat.length, Number(afterStat.readBigInt64BE()), afterStat.readInt32BE(8)], [12, zxids[0], 1]);
});

test("op 71 locates each page by a czxid and an offset, and ends with (-1, -1)", async () => {
  const { client, zxids } = await start(GROUPS);
  const [, second = 0, third] = zxids;
  for (const [maxReturned, minCzxid, czxidOffset, children, next] of [
    [1, 0, 0, "z", [second, 0]],
    [2, 0, 0, "z a", [second, 1]],
    [2, second, 1, "ab b", [second, 3]],
    [1, second, 3, "é", [third, 0]],
    [2, second, 3, "é c", [-1, -1]],
    // The offset skips only children with that czxid.
    [9, second, 1000, "c", [-1, -1]],
    [1, 1, 1000, "z", [second, 0]],
    [1, second, -5, "a", [second, 1]],
    [9, 1000, 0, "", [-1, -1]],
    [WHOLE_LIST, 0, 0, "z é b ab a c", [-1, -1]],
    [WHOLE_LIST, second, 0, "a ab b é c", [-1, -1]],
  ] as const) {
    const page = await readPaginated(client, { maxReturned, minCzxid, czxidOffset });
    assert.deepEqual([page.children.join(" "), [page.minCzxid, page.czxidOffset]], [children, next]);
  }
});

test("op 71 pages a list that exceeds jute.maxbuffer, with offsets across the blocks of the index", async () => {
  const names = numbered(2400).map((name) => name.padEnd(96, "x"));
  const { client } = await start([names.slice(0, 1200), names.slice(1200)], { "jute.maxbuffer": 200_000 });
  for (const [maxReturned, sizes] of [
    [WHOLE_LIST, [1310, 1090]],
    [700, [700, 700, 700, 300]],
  ] as const) {
    const pages: string[][] = [];
    for (let next = { minCzxid: 0, czxidOffset: 0 }; next.minCzxid !== -1; ) {
      const { children, ...position } = await readPaginated(client, { maxReturned, ...next });
      pages.push(children);
      next = position;
    }
    assert.deepEqual([pages.flat(), pages.map(({ length }) => length)], [names, sizes]);
  }
});

for (const request of [list({ limit: 2000 }), paginated({ maxReturned: 2000 })]) {
  test(`only a few pages of op ${request.type} may queue behind a write, because they are answered in one turn`, async () => {
    const { bed, client } = await start([numbered(2000)]);
    client.take();
    const other = await bed.client();
    client.sendBatch(setData("/p", "x"), ...Array.from({ length: 100 }, () => request));
    other.send(setData("/p", "y"));
    await bed.clock.run(100);
    assert.equal(client.replies.filter(({ err }) => err === ErrorCode.OK).length, 101);
    // The pages that were answered before the other client's write was applied.
    const queued = client.replies.filter(({ zxid }) => zxid === client.replies[0]?.zxid).length - 1;
    assert.ok(queued > 1 && queued < 20, `${queued} pages were queued`);
  });
}
