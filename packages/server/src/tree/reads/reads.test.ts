import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type Codec, decode, encode, int, number, Reader, record, Writer } from "@vivarium/core/jute";
import {
  type ACL,
  AddWatchMode,
  AddWatchRequest,
  ErrorCode,
  EventType,
  GetACLResponse,
  GetAllChildrenNumberResponse,
  GetChildren2Response,
  GetChildrenResponse,
  GetDataResponse,
  GetEphemeralsRequest,
  GetEphemeralsResponse,
  type Id,
  MultiRequest,
  MultiResponse,
  OPEN_ACL_UNSAFE,
  OpCode,
  PathRequest,
  Perms,
  SetWatches,
  SetWatches2,
  StatResponse,
  SyncResponse,
  WatchedPathRequest,
  WatcherRequest,
  WatcherType,
  WhoAmIResponse,
} from "@vivarium/core/protocol";
import { IpProvider } from "../../auth/ip-provider.ts";
import { AclTable } from "../acl/acl-table.ts";
import { AuthRegistry } from "../acl/auth-registry.ts";
import { DigestProvider } from "../acl/digest-provider.ts";
import { Tenants } from "../acl/tenants.ts";
import type { DataTree } from "../data-tree.ts";
import { NodeFixture } from "../testing/node-fixture.ts";
import { PrepareFixture } from "../testing/prepare-fixture.ts";
import type { WatchEvent } from "../watches/watch-index.ts";
import { WatchTable } from "../watches/watch-table.ts";
import { WorkMeter } from "../work-meter.ts";
import { type Caller, type ReadableTree, Reads } from "./reads.ts";

const digest = new DigestProvider({ hash: (bytes) => createHash("sha1").update(bytes).digest("base64") });
const bob: Id = { scheme: "digest", id: digest.digest("bob:secret") };
const UNKNOWN = 99;

function setup(authInfo: Id[] = [{ scheme: "ip", id: "127.0.0.1" }]) {
  const acls = new AclTable();
  const anyoneReads: ACL = { perms: Perms.READ, id: { scheme: "world", id: "anyone" } };
  const bobDoesAll: ACL = { perms: Perms.ALL, id: bob };
  const fixture = new NodeFixture({ digest: false });
  const { nodes } = fixture;
  const add = (path: string, data: string | null, aclId = -1, zxid = 5) => fixture.add(path, data, { aclId, zxid });
  add("/a", "hello");
  add("/a/x", "");
  add("/a/y", null, -1, 9);
  add("/a/y/z", "deep");
  add("/masked", "m", acls.acquire([bobDoesAll, anyoneReads]));
  add("/secret", "s", acls.acquire([bobDoesAll]));
  add("/repairing", "r", UNKNOWN);
  const tree: ReadableTree = {
    nodes,
    acls,
    watches: new WatchTable(),
    roles: null,
    tenants: new Tenants(),
    readWork: new WorkMeter(),
    writeEphemerals: (sessionId, prefix, writer) => treeWithEphemerals().writeEphemerals(sessionId, prefix, writer),
  };
  const events: WatchEvent[] = [];
  const caller: Caller = { sessionId: 1n, authInfo, watcher: { id: 1, process: (event) => events.push(event) } };
  const reads = new Reads({ tree, auth: new AuthRegistry([digest, new IpProvider()]) });
  const raw = (type: number, bytes: Uint8Array) => {
    const writer = new Writer(8);
    writer.byte(7); // Bytes written before the body must be preserved.
    const err = reads.execute(type, caller, new Reader(bytes), writer);
    if (err !== ErrorCode.OK) assert.equal(writer.length, 1, "an error has no body");
    assert.equal(writer.bytes[0], 7);
    return { err, body: writer.copy().subarray(1) };
  };
  const send = <Q, A>(type: number, request: Codec<Q>, value: Q, response: Codec<A>): A | number => {
    const { err, body } = raw(type, encode(request, value));
    return err === ErrorCode.OK ? decode(response, body) : err;
  };
  return { tree, nodes, events, raw, send, add };
}

const path = (at: string, watch = false) => ({ path: at, watch });
const text = (response: unknown) => {
  const data = (response as GetDataResponse).data;
  return data === null ? null : new TextDecoder().decode(data);
};

test("getData returns the data (which may be null) and the Stat, and accepts both names of the root", () => {
  const { send, nodes } = setup();
  const response = send(OpCode.getData, WatchedPathRequest, path("/a"), GetDataResponse) as GetDataResponse;
  assert.equal(text(response), "hello");
  assert.deepEqual(response.stat, nodes.stat(nodes.findPath("/a")));
  assert.equal(text(send(OpCode.getData, WatchedPathRequest, path("/a/y"), GetDataResponse)), null);
  assert.equal(text(send(OpCode.getData, WatchedPathRequest, path("/a/x"), GetDataResponse)), "");
  for (const root of ["", "/"]) {
    const { stat } = send(OpCode.getData, WatchedPathRequest, path(root), GetDataResponse) as GetDataResponse;
    assert.equal(stat.numChildren, 4);
  }
});

test("a read fails for a missing node, a missing READ permission, an unknown ACL or a malformed request", () => {
  const ops = [OpCode.getData, OpCode.exists, OpCode.getChildren, OpCode.getChildren2];
  for (const op of ops) {
    const { send, raw, tree } = setup();
    for (const missing of ["/b", "/a/", "a", "/a\0"]) {
      const expected = op === OpCode.exists && missing === "/a\0" ? ErrorCode.BADARGUMENTS : ErrorCode.NONODE;
      assert.equal(send(op, WatchedPathRequest, path(missing), StatResponse), expected);
    }
    assert.equal(send(op, WatchedPathRequest, path("/secret", true), StatResponse), ErrorCode.NOAUTH);
    assert.equal(send(op, WatchedPathRequest, path("/repairing", true), StatResponse), ErrorCode.NOAUTH);
    const completeRequest = encode(WatchedPathRequest, path("/a", true));
    for (let end = 0; end < completeRequest.length; end++) {
      assert.equal(raw(op, completeRequest.subarray(0, end)).err, ErrorCode.MARSHALLINGERROR);
    }
    assert.equal(raw(op, Uint8Array.of(255, 255, 255, 255, 0)).err, ErrorCode.MARSHALLINGERROR);
    assert.ok(tree.watches.isEmpty, "no watch without success");
  }
});

test("a user named in the ACL and the superuser can read", () => {
  for (const ids of [[bob], [{ scheme: "super", id: "" }]]) {
    const { send } = setup(ids);
    assert.equal(text(send(OpCode.getData, WatchedPathRequest, path("/secret"), GetDataResponse)), "s");
  }
});

test("getData and exists set data watches, getChildren sets child watches, and exists can watch a missing node", () => {
  const cases: [number, string, WatcherType, string][] = [
    [OpCode.getData, "/a", WatcherType.Data, "/a"],
    [OpCode.exists, "/a", WatcherType.Data, "/a"],
    [OpCode.exists, "/nothing", WatcherType.Data, "/nothing"],
    [OpCode.getChildren, "/a", WatcherType.Children, "/a"],
    [OpCode.getChildren2, "/", WatcherType.Children, "/"],
    [OpCode.getChildren2, "", WatcherType.Children, ""],
  ];
  for (const [op, at, type, watched] of cases) {
    const { raw, send, tree } = setup();
    raw(op, encode(WatchedPathRequest, path(at, false)));
    assert.ok(tree.watches.isEmpty);
    raw(op, encode(WatchedPathRequest, path(at, true)));
    assert.equal(tree.watches.size, 1);
    const empty: Codec<undefined> = { write: () => undefined, read: () => undefined };
    assert.equal(send(OpCode.checkWatches, WatcherRequest, { path: watched, type }, empty), undefined);
    assert.equal(send(OpCode.removeWatches, WatcherRequest, { path: watched, type }, empty), undefined);
    assert.equal(send(OpCode.removeWatches, WatcherRequest, { path: watched, type }, empty), ErrorCode.NOWATCHER);
    assert.equal(send(OpCode.checkWatches, WatcherRequest, { path: watched, type }, empty), ErrorCode.NOWATCHER);
    assert.equal(send(OpCode.checkWatches, WatcherRequest, { path: "/a", type: 6 }, empty), ErrorCode.MARSHALLINGERROR);
    assert.equal(raw(OpCode.removeWatches, Uint8Array.of(255, 255, 255, 255, 0, 0, 0, 1)).err, ErrorCode.NOWATCHER);
  }
});

test("getChildren lists the children, and getChildren2 also returns the Stat", () => {
  const { send } = setup();
  const plain = send(OpCode.getChildren, WatchedPathRequest, path("/a"), GetChildrenResponse) as GetChildrenResponse;
  assert.deepEqual(plain.children.sort(), ["x", "y"]);
  const responseWithStat = send(
    OpCode.getChildren2,
    WatchedPathRequest,
    path("/a/x"),
    GetChildren2Response,
  ) as GetChildren2Response;
  assert.deepEqual([responseWithStat.children, responseWithStat.stat.czxid], [[], 5]);
});

test("getACL hides hashes from callers without ADMIN", () => {
  const getAclAs = (ids?: Id[]) =>
    setup(ids).send(OpCode.getACL, PathRequest, { path: "/masked" }, GetACLResponse) as GetACLResponse;
  assert.deepEqual(getAclAs([bob]).acl[0]?.id, bob);
  assert.deepEqual(getAclAs().acl[0]?.id, { scheme: "digest", id: "bob:x" });
  const { send } = setup();
  const open = send(OpCode.getACL, PathRequest, { path: "/a" }, GetACLResponse) as GetACLResponse;
  assert.deepEqual(open.acl, OPEN_ACL_UNSAFE);
  assert.equal(send(OpCode.getACL, PathRequest, { path: "/secret" }, GetACLResponse), ErrorCode.NOAUTH);
  assert.equal(send(OpCode.getACL, PathRequest, { path: "/no" }, GetACLResponse), ErrorCode.NONODE);
});

test("getAllChildrenNumber counts descendants", () => {
  const { send } = setup();
  const counts = { "/": 7, "": 8, "/a": 3, "/a/y": 1, "/a/x": 0 };
  for (const [at, totalNumber] of Object.entries(counts)) {
    const response = send(OpCode.getAllChildrenNumber, PathRequest, { path: at }, GetAllChildrenNumberResponse);
    assert.deepEqual(response, { totalNumber }, at);
  }
});

function treeWithEphemerals(): DataTree {
  const fixture = new PrepareFixture();
  fixture.execute(OpCode.create, { path: "/e" });
  for (const path of ["/e/1", "/e/2", "/f", "/e/longer-é"]) fixture.execute(OpCode.create, { path, flags: 1 });
  return fixture.tree;
}

test("getEphemerals filters by prefix", () => {
  const { send } = setup();
  const all = ["/e/1", "/e/2", "/f", "/e/longer-é"];
  const cases: [string, string[]][] = [
    ["", all],
    [" / ", all],
    ["\0\t", all],
    ["\u00a0", []],
    ["//", []],
    ["/e", ["/e/1", "/e/2", "/e/longer-é"]],
    ["/e/longer-é", ["/e/longer-é"]],
    ["/f/", []],
    ["/nothing", []],
  ];
  for (const [prefixPath, ephemerals] of cases) {
    const response = send(OpCode.getEphemerals, GetEphemeralsRequest, { prefixPath }, GetEphemeralsResponse);
    assert.deepEqual(response, { ephemerals });
  }
});

test("multiRead returns a result per operation and sets no watch", () => {
  const { send, tree } = setup();
  const response = send(
    OpCode.multiRead,
    MultiRequest,
    [
      { type: OpCode.getData, ...path("/a", true) },
      { type: OpCode.getData, ...path("/no", true) },
      { type: OpCode.getChildren, ...path("/a/y", true) },
      { type: OpCode.getChildren, ...path("/secret", true) },
    ],
    MultiResponse,
  );
  const [data, ...others] = response as MultiResponseParts;
  assert.equal(text(data), "hello");
  assert.deepEqual(others, [
    { type: OpCode.error, err: ErrorCode.NONODE },
    { type: OpCode.getChildren, children: ["z"] },
    { type: OpCode.error, err: ErrorCode.NOAUTH },
  ]);
  assert.ok(tree.watches.isEmpty);
  assert.deepEqual(send(OpCode.multiRead, MultiRequest, [], MultiResponse), []);
  const mixed = [
    { type: OpCode.getData, ...path("/a") },
    { type: OpCode.delete, path: "/a", version: -1 },
  ];
  assert.equal(send(OpCode.multiRead, MultiRequest, mixed, MultiResponse), ErrorCode.MARSHALLINGERROR);
});
type MultiResponseParts = [unknown, ...unknown[]];

test("sync echoes its path, and whoAmI lists the caller's identities", () => {
  const { send, raw } = setup([{ scheme: "ip", id: "::1" }, bob]);
  assert.deepEqual(send(OpCode.sync, PathRequest, { path: "/any where" }, SyncResponse), { path: "/any where" });
  const nullPath = Uint8Array.of(255, 255, 255, 255);
  assert.deepEqual(raw(OpCode.sync, nullPath), { err: ErrorCode.OK, body: nullPath });
  const { err, body } = raw(OpCode.whoAmI, new Uint8Array(0));
  assert.equal(err, ErrorCode.OK);
  assert.deepEqual(decode(WhoAmIResponse, body).clientInfo, [
    { authScheme: "ip", user: "::1" },
    { authScheme: "digest", user: "bob" },
  ]);
});

test("setWatches replays missed events and restores the other watches", () => {
  const { raw, tree, events } = setup();
  const request = {
    relativeZxid: 7,
    dataWatches: ["/a", "/a/y", "/gone", "/secret"],
    existWatches: ["/a/x", "/later"],
    childWatches: ["/a", "/a/y", "/gone"],
    persistentWatches: ["/p"],
    persistentRecursiveWatches: ["/r"],
  };
  assert.equal(raw(OpCode.setWatches, encode(SetWatches, request)).err, ErrorCode.OK);
  assert.deepEqual(
    events.map(({ type, path: at }) => [at, type]),
    [
      ["/a/y", EventType.NodeDataChanged],
      ["/gone", EventType.NodeDeleted],
      ["/a/x", EventType.NodeCreated],
      ["/a/y", EventType.NodeChildrenChanged],
      ["/gone", EventType.NodeDeleted],
    ],
  );
  assert.ok(events.every((event) => event.zxid === -1 && event.aclId === -1));
  const watchedPaths = () => [...tree.watches.data.byPath()].map(([at]) => at).sort();
  assert.deepEqual(watchedPaths(), ["/a", "/later", "/secret"]);
  assert.deepEqual(
    [...tree.watches.child.byPath()].map(([at]) => at),
    ["/a"],
  );
  assert.equal(raw(OpCode.setWatches2, encode(SetWatches2, request)).err, ErrorCode.OK);
  assert.deepEqual(watchedPaths(), ["/a", "/later", "/p", "/r", "/secret"]);
});

test("setWatches rejects a null list, and treats other negative lengths as empty", () => {
  const { raw, tree } = setup();
  const Lists = record({ relativeZxid: number, data: int, exist: int, child: int });
  const lists = (data: number, exist: number, child: number) => encode(Lists, { relativeZxid: 0, data, exist, child });
  assert.equal(raw(OpCode.setWatches, lists(0, 0, -1)).err, ErrorCode.MARSHALLINGERROR);
  assert.equal(raw(OpCode.setWatches, lists(0, -5, 0)).err, ErrorCode.OK);
  assert.ok(tree.watches.isEmpty);
});

test("addWatch sets a persistent watch, and rejects an unknown mode", () => {
  const { raw, tree, events } = setup();
  assert.equal(raw(OpCode.addWatch, encode(AddWatchRequest, { path: "/q", mode: 2 })).err, ErrorCode.MARSHALLINGERROR);
  const { body } = raw(OpCode.addWatch, encode(AddWatchRequest, { path: "/q", mode: AddWatchMode.PERSISTENT }));
  assert.deepEqual([...body], [0, 0, 0, 0]);
  tree.watches.trigger("/q", EventType.NodeChildrenChanged, 3, -1);
  assert.equal(events.length, 1);
});
