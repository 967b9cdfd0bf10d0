/** Tests op 603 with raw frames against a complete server. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { decode, encode } from "@vivarium/core/jute";
import {
  ErrorCode,
  ExtendedOp,
  ListChildrenRequest,
  ListChildrenResponse,
  OpCode,
  SnapshotNode,
  ZERO_STAT,
} from "@vivarium/core/protocol";
import { create, createBody, multi, type RawClient, raw, remove, setData } from "@vivarium/test-support";
import { type Settings, TestBed } from "../service/testing/test-bed.ts";
import { NONE, OPEN_ACL_ID, SnapshotLoader } from "../tree/index.ts";

const FIRST_PAGE = { path: "/p", afterCzxid: -1, afterName: "", maxCzxid: -1, limit: 100, watch: false };
const list = (fields: Partial<ListChildrenRequest> = {}) =>
  raw(ExtendedOp.listChildren, encode(ListChildrenRequest, { ...FIRST_PAGE, ...fields }));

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
  const first = await readPage(client, { limit: 2 ** 31 - 1 });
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
] as const) {
  test(`${title} gives ${outcome}, and sets no watch`, async () => {
    const { client } = await start([["a"]]);
    assert.equal(await client.outcome(request), outcome);
    for (const path of ["/p/b", "/none", "/none/a"]) await client.call(create(path));
    assert.deepEqual(eventsOf(client), []);
  });
}

test("listChildren is UNIMPLEMENTED if extensions are disabled", async () => {
  const { client } = await start([], { extensionsEnabled: false });
  assert.equal(await client.outcome(list()), "UNIMPLEMENTED");
});

test("listChildren sets its watch with any page", async () => {
  const { client } = await start([["a", "b"]]);
  await client.call(list({ limit: 1, watch: true }));
  await client.call(create("/p/c"));
  assert.deepEqual(eventsOf(client), ["/p"]);
});

test("only a few pages may queue behind a write, because they are answered in one turn", async () => {
  const { bed, client } = await start([numbered(2000)]);
  client.take();
  const other = await bed.client();
  client.sendBatch(setData("/p", "x"), ...Array.from({ length: 100 }, () => list({ limit: 2000 })));
  other.send(setData("/p", "y"));
  await bed.clock.run(100);
  assert.equal(client.replies.filter(({ err }) => err === ErrorCode.OK).length, 101);
  // The pages that were answered before the other client's write was applied.
  const queued = client.replies.filter(({ zxid }) => zxid === client.replies[0]?.zxid).length - 1;
  assert.ok(queued > 1 && queued < 20, `${queued} pages were queued`);
});
