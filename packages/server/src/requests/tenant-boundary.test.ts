// The boundary of a tenant's subtree. The authorization matrix in tests/integration covers each op code.

import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "@vivarium/core/jute";
import {
  AddWatchMode,
  CreateMode,
  ExtendedOp,
  GetEventsRequest,
  GetEventsResponse,
  ListFilter,
  ListWithDataRequest,
  OPEN_ACL_UNSAFE,
  OpCode,
  Perms,
  ROLES_PATH,
  SetWatches,
  TENANTS_PATH,
  WatchReplayStatus,
} from "@vivarium/core/protocol";
import {
  addWatch,
  alone,
  create,
  createContainer,
  exists,
  getChildren,
  getData,
  type RawClient,
  raw,
  remove,
  removeRecursive,
  setACL,
  setData,
} from "@vivarium/test-support";
import {
  addTenant,
  deleteTenant,
  logIn,
  member,
  outcomes,
  removeTenant,
  SUPERUSER,
  setTenant,
} from "../service/testing/tenant-requests.ts";
import { type Settings, TestBed } from "../service/testing/test-bed.ts";

const CREATOR_ACL = [{ perms: Perms.ALL, id: { scheme: "auth", id: "" } }];

/** Starts a server with the tenants web at /web and search at /teams/search. All ACLs are open. */
async function setup(settings: Settings = {}) {
  const bed = await TestBed.start({ ...SUPERUSER, maxSessionTimeout: 3_600_000, ...settings });
  const client = (user: string, password?: string) => logIn(bed.client({ timeOut: 3_600_000 }), user, password);
  const [root, web, other] = [await client("root"), await client("web"), await client("other")];
  const nodes = [TENANTS_PATH, "/web", "/web/a", "/teams", "/teams/search"].map((path) => create(path));
  await outcomes(root, ...nodes);
  assert.equal(await outcomes(root, addTenant("web"), addTenant("search", { path: "/teams/search" })), "OK OK");
  return { bed, client, root, web, other };
}

const listWithData = (path: string) =>
  raw(
    ExtendedOp.listWithData,
    encode(ListWithDataRequest, { path, watch: false, filter: ListFilter.all, withStat: true, withData: true }),
  );

const eventPaths = (client: RawClient) =>
  client.take().flatMap((packet) => (packet.kind === "event" ? packet.path : []));

for (const skipACL of [false, true]) {
  test(`only members and the superuser get into a subtree, also after a restart, with skipACL=${skipACL}`, async () => {
    const { bed, client } = await setup({ skipACL });
    const requests = [getData("/web/a"), setData("/web/a", "x"), exists("/web/missing"), remove("/web/missing/deeper")];
    for (let run = 0; run < 2; run++) {
      for (const user of ["root", "web"])
        assert.equal(await outcomes(await client(user), ...requests), "OK OK NONODE NONODE");
      assert.equal(await outcomes(await client("search"), ...requests), "NOAUTH NOAUTH NOAUTH NOAUTH");
      await bed.restart();
    }
  });
}

test("nothing changes outside the subtrees", async () => {
  const { other } = await setup();
  const sequential = create("/web", { mode: CreateMode.PERSISTENT_SEQUENTIAL });
  const requests = [create("/web2"), create("/teams/s"), getChildren("/"), setData("/teams", "x"), sequential];
  assert.equal(await outcomes(other, ...requests, exists("/webs")), "OK OK OK OK OK NONODE");
});

test("a root with a sequential name does not keep others from creating its siblings", async () => {
  const { root, other } = await setup();
  const sequential = create("/q/n", { mode: CreateMode.PERSISTENT_SEQUENTIAL });
  await outcomes(root, create("/q"), sequential, addTenant("first", { path: "/q/n0000000000" }));
  await root.call(addTenant("third", { path: "/q/n0000000002" }));
  const inside = create("/web/", { mode: CreateMode.PERSISTENT_SEQUENTIAL });
  assert.equal(await outcomes(other, sequential, sequential, inside), "OK NOAUTH NOAUTH");
});

test("no other spelling of a path leads into a subtree", async () => {
  const { root, other } = await setup();
  for (const path of ["//web/a", "web/a", "/web//a", "/web/a/", "/teams/../web/a", "\ufeff/web/a", "/web/a\0"]) {
    const results = await outcomes(other, getData(path), setData(path, "x"), remove(path), create(`${path}/b`));
    assert.doesNotMatch(results, /OK/, path);
  }
  assert.equal(await outcomes(root, exists("/web/a")), "OK");
});

test("the public number of watches does not show whether an outsider has restored one on an existing node", async () => {
  const { bed, other } = await setup();
  const paths = ["/web/a", "/web/missing"];
  const lists = { relativeZxid: 0, dataWatches: [], existWatches: paths, childWatches: paths };
  await other.call(raw(OpCode.setWatches, encode(SetWatches, lists)));
  assert.match(await bed.fourLetterWord("mntr"), /zk_watch_count\t4\n/);
  assert.deepEqual(eventPaths(other), []);
});

test("only the superuser reads, watches or changes the definitions, whatever their ACLs say", async () => {
  const { root, web } = await setup();
  await web.call(addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE));
  const reads = [getChildren(TENANTS_PATH), getData(`${TENANTS_PATH}/web`), exists(`${TENANTS_PATH}/missing`)];
  const writes = [
    addTenant("own"),
    setTenant("web", {}),
    deleteTenant("search"),
    setACL(TENANTS_PATH, OPEN_ACL_UNSAFE),
  ];
  for (const request of [...reads, listWithData("/zookeeper"), ...writes])
    assert.equal(await web.outcome(request), "NOAUTH");
  assert.equal(await outcomes(root, ...reads, ...writes), "OK OK NONODE OK OK OK OK");
  assert.deepEqual(eventPaths(web), []);
});

test("only the superuser creates the parent of the definitions", async () => {
  const bed = await TestBed.start(SUPERUSER);
  assert.equal(await outcomes(await bed.client(), create(TENANTS_PATH), create(`${TENANTS_PATH}2`)), "NOAUTH OK");
});

test("only the superuser deletes or creates a root", async () => {
  const { root, web, other } = await setup();
  assert.equal(await other.outcome(alone(removeRecursive("/teams"))), "NOAUTH");
  assert.equal(await outcomes(web, create("/web"), alone(removeRecursive("/web"))), "NODEEXISTS NOAUTH");
  assert.equal(await outcomes(web, remove("/web/a"), remove("/web")), "OK NOAUTH");
  assert.equal(await outcomes(root, remove("/web")), "OK");
  assert.equal(await outcomes(web, create("/web")), "NOAUTH");
});

test("the reaper deletes containers in a subtree, but not its root", async () => {
  const { bed, root } = await setup({ "znode.container.checkIntervalMs": 1000 });
  await outcomes(
    root,
    createContainer("/c"),
    addTenant("c"),
    createContainer("/c/c"),
    create("/c/c/a"),
    remove("/c/c/a"),
  );
  await bed.clock.run(5000);
  assert.equal(bed.server?.stats.containersDeleted, 1);
  // The reaper may have chosen the node before the tenant was added.
  bed.server?.deleteContainer("/c");
  assert.equal(await outcomes(root, setData("/", ""), exists("/c/c"), exists("/c")), "OK NONODE OK");
});

test("a list with data of a root's parent needs membership", async () => {
  const { client, other } = await setup();
  assert.equal(await outcomes(other, listWithData("/"), listWithData("/teams")), "NOAUTH NOAUTH");
  assert.equal(await outcomes(await client("search"), listWithData("/"), listWithData("/teams")), "NOAUTH OK");
});

test("watches that were set earlier get no events from the subtree", async () => {
  const { root, web, other } = await setup();
  await outcomes(other, create("/late"), getChildren("/late", true), addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE));
  await web.call(addWatch("/web", AddWatchMode.PERSISTENT_RECURSIVE));
  await outcomes(root, addTenant("late"), create("/late/a"), create("/web/b"), create("/public"));
  await outcomes(root, setTenant("web", { members: [] }), create("/web/c"));
  assert.deepEqual([eventPaths(other), eventPaths(web)], [["/public"], ["/web/b"]]);
});

test("the events of a subtree are not replayed after its definition is deleted", async () => {
  const { root, other } = await setup();
  const { zxid: fromZxid } = await root.call(create("/web/secret"));
  const request = { fromZxid, fromChange: 0, maxReplyBytes: 1 << 20, persistentPaths: [], recursivePaths: ["/"] };
  const replay = async () => {
    const { body } = await other.call(raw(ExtendedOp.getEvents, encode(GetEventsRequest, request)));
    const { status, events } = decode(GetEventsResponse, body);
    return [status, events];
  };
  await outcomes(root, remove("/web/secret"), removeTenant("web"));
  assert.deepEqual(await replay(), [WatchReplayStatus.done, []]);
  await root.call(deleteTenant("web"));
  assert.deepEqual(await replay(), [WatchReplayStatus.gap, []]);
});

test("membership replaces roles in a subtree, and a role gives no access to it", async () => {
  const { root, web, other } = await setup();
  const roles = { others: { members: [`digest:${member("other").id}`], paths: { "/**": "cdrwa" } } };
  await root.call(create(ROLES_PATH, { data: JSON.stringify(roles) }));
  const requests = [getData("/web/a"), create("/web/b"), listWithData("/web"), getData("/teams")];
  assert.equal(await outcomes(web, ...requests), "OK OK OK NOAUTH");
  assert.equal(await outcomes(other, ...requests), "NOAUTH NOAUTH NOAUTH OK");
});

test("only the superuser changes the quota nodes that cover a tenant, or reads those of its subtree", async () => {
  const { root, web, other } = await setup();
  const limits = (path: string) => create(`/zookeeper/quota${path}/zookeeper_limits`, { data: "count=1" });
  assert.equal(await outcomes(root, create("/zookeeper/quota/web"), limits("/web")), "OK OK");
  const own = "/zookeeper/quota/web/zookeeper_limits";
  for (const client of [web, other])
    assert.equal(
      await outcomes(client, getData(own), remove(own), create("/zookeeper/quota/web/a")),
      "NOAUTH NOAUTH NOAUTH",
    );
  assert.equal(await outcomes(other, create("/zookeeper/quota/teams"), limits("/teams")), "OK NOAUTH");
  assert.equal(await outcomes(other, create("/zookeeper/quota/teams/s"), limits("/teams/s")), "OK OK");
  assert.equal(await outcomes(root, limits("/teams")), "OK");
  assert.equal(await outcomes(other, remove("/zookeeper/quota/teams/zookeeper_limits")), "NOAUTH");
});

test("a rotated password works until its end, and the new one inherits its nodes", async () => {
  const { bed, client, root, web } = await setup();
  const [next, guest, impostor] = [await client("web", "next"), await client("guest"), await client("web", "guess")];
  await web.call(create("/web/own", { acl: CREATOR_ACL }));
  await web.call(create("/outside", { acl: CREATOR_ACL }));
  const old = { ...member("web"), untilMs: bed.clock.wallMs() + 5000 };
  await root.call(setTenant("web", { members: [old, member("web", "next"), member("guest")] }));
  const requests = [getData("/web/own"), setData("/web/own", "x"), listWithData("/web")];
  for (const caller of [web, next]) assert.equal(await outcomes(caller, ...requests), "OK OK OK");
  await bed.clock.run(5000);
  assert.equal(await outcomes(next, ...requests, getData("/outside")), "OK OK OK NOAUTH");
  for (const caller of [web, guest, impostor])
    assert.equal(await outcomes(caller, ...requests), "NOAUTH NOAUTH NOAUTH");
  await next.call(setACL("/web/own", [{ perms: Perms.READ, id: member("web") }]));
  assert.equal(await outcomes(next, ...requests), "OK NOAUTH OK", "the permissions of the entry still apply");
});

test("a standalone server closes the sessions of a removed tenant", async () => {
  const { bed, root, web, other } = await setup();
  await web.call(create("/web/lock", { mode: CreateMode.EPHEMERAL }));
  await root.call(removeTenant("web"));
  await bed.settle();
  assert.equal(bed.server?.tree.sessions.has(web.session.sessionId), false);
  assert.equal(await outcomes(root, exists("/web/lock"), exists("/web/a")), "NONODE OK");
  assert.equal(await outcomes(other, exists("/"), exists("/web/a")), "OK NOAUTH");
});

test("a removal spares a session that had lost its membership earlier", async () => {
  const { bed, root, web } = await setup();
  await web.call(getData("/web"));
  for (const change of [setTenant("web", { members: [] }), removeTenant("web")]) {
    await root.call(change);
    await bed.settle();
  }
  assert.equal(bed.server?.tree.sessions.has(web.session.sessionId), true);
});
