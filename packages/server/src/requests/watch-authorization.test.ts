// A watch event reveals a path and a change, so it needs READ permission: whether it is live or replayed, and however
// the watch was set.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { encode } from "@vivarium/core/jute";
import { AddWatchMode, EventType, OpCode, Perms, ROLES_PATH, SetWatches, SetWatches2 } from "@vivarium/core/protocol";
import {
  addWatch,
  auth,
  create,
  exists,
  getChildren,
  getData,
  type RawClient,
  type Request,
  raw,
  remove,
  setACL,
  setData,
  summarizePackets,
  sync,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const { NodeChildrenChanged, NodeCreated, NodeDataChanged, NodeDeleted } = EventType;

const digestOf = (user: string) => `${user}:${createHash("sha1").update(`${user}:secret`).digest("base64")}`;
const login = (user: string) => auth("digest", `${user}:secret`);
const ALICE_ONLY = [
  { perms: Perms.ALL, id: { scheme: "digest", id: digestOf("alice") } },
  { perms: Perms.ALL & ~Perms.READ, id: { scheme: "digest", id: digestOf("writer") } },
];
const NO_WATCHES: SetWatches2 = {
  relativeZxid: 0,
  dataWatches: [],
  existWatches: [],
  childWatches: [],
  persistentWatches: [],
  persistentRecursiveWatches: [],
};
const setWatches = (lists: Partial<SetWatches>) =>
  raw(OpCode.setWatches, encode(SetWatches, { ...NO_WATCHES, ...lists }));
const setWatches2 = (lists: Partial<SetWatches2>) =>
  raw(OpCode.setWatches2, encode(SetWatches2, { ...NO_WATCHES, ...lists }));
const event = (type: EventType, path: string) => `event ${type} ${path}`;

/** A server on which only alice may read /hers and /hers/child, and a client that is its super user. */
async function startProtected(protection: "an ACL" | "a role") {
  const bed = await TestBed.start({ "DigestAuthenticationProvider.superDigest": digestOf("super") });
  const root = await bed.client();
  await root.call(login("super"));
  const options = protection === "an ACL" ? { acl: ALICE_ONLY } : {};
  for (const path of ["/hers", "/hers/child"]) assert.equal(await root.outcome(create(path, options)), "OK");
  if (protection === "a role") {
    const roles = {
      owner: { members: [`digest:${digestOf("alice")}`], paths: { "/hers/**": "cdrwa" } },
      writer: { members: [`digest:${digestOf("writer")}`], paths: { "/hers/**": "cdwa" } },
    };
    assert.equal(await root.outcome(create(ROLES_PATH, { data: JSON.stringify(roles) })), "OK");
  }
  return { bed, root, options };
}

async function eventsOf(client: RawClient): Promise<string[]> {
  await client.call(sync("/"));
  return summarizePackets(client.take().filter(({ kind }) => kind === "event"));
}

const USERS = [undefined, "mallory", "writer", "alice"];

for (const protection of ["an ACL", "a role"] as const) {
  for (const [name, restore] of Object.entries({ setWatches, setWatches2 })) {
    test(`${name} replays events of nodes protected by ${protection} only to a client that may read them`, async () => {
      const { bed } = await startProtected(protection);
      for (const user of USERS) {
        const client = await bed.client();
        const request = restore({ dataWatches: ["/hers"], existWatches: ["/hers/child"], childWatches: ["/hers"] });
        // A client that reconnects sends its credentials and its watches without waiting for a reply.
        client.sendBatch(...(user === undefined ? [] : [login(user)]), request);
        const allEvents = [
          event(NodeDataChanged, "/hers"),
          event(NodeCreated, "/hers/child"),
          event(NodeChildrenChanged, "/hers"),
        ];
        assert.deepEqual(await eventsOf(client), user === "alice" ? allEvents : [], user);
      }
    });
  }

  const future = { relativeZxid: 1000 };
  const created = event(NodeCreated, "/hers/new");
  const changed = event(NodeDataChanged, "/hers");
  const childrenChanged = event(NodeChildrenChanged, "/hers");
  const deleted = event(NodeDeleted, "/hers/new");
  const watches: [name: string, request: Request, events: string[]][] = [
    ["exists on a missing node", exists("/hers/new", true), [created]],
    ["getData", getData("/hers", true), [changed]],
    ["getChildren", getChildren("/hers", true), [childrenChanged]],
    ["a restored data watch", setWatches({ ...future, dataWatches: ["/hers"] }), [changed]],
    ["a restored exists watch", setWatches({ ...future, existWatches: ["/hers/new"] }), [created]],
    ["a restored child watch", setWatches({ ...future, childWatches: ["/hers"] }), [childrenChanged]],
    ["a persistent watch", addWatch("/hers", AddWatchMode.PERSISTENT), [changed, childrenChanged, childrenChanged]],
    ["a recursive watch", addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE), [changed, created, deleted]],
    [
      "a restored persistent watch",
      setWatches2({ persistentWatches: ["/hers"] }),
      [changed, childrenChanged, childrenChanged],
    ],
    ["a restored recursive watch", setWatches2({ persistentRecursiveWatches: ["/"] }), [changed, created, deleted]],
  ];
  test(`no kind of watch reports changes of nodes protected by ${protection} to a client that may not read them`, async () => {
    for (const [name, request, events] of watches) {
      const { bed, root, options } = await startProtected(protection);
      const clients = new Map<string | undefined, RawClient>();
      for (const user of USERS) {
        const client = await bed.client();
        if (user !== undefined) await client.call(login(user));
        await client.call(request);
        clients.set(user, client);
      }
      for (const change of [setData("/hers", "new"), create("/hers/new", options), remove("/hers/new")]) {
        assert.equal(await root.outcome(change), "OK");
      }
      for (const [user, client] of clients) {
        assert.deepEqual(await eventsOf(client), user === "alice" ? events : [], `${name}, ${user}`);
      }
    }
  });
}

test("a client whose READ permission was revoked gets no live and no replayed event", async () => {
  const { bed, root } = await startProtected("an ACL");
  await root.call(create("/shared"));
  const client = await bed.client();
  const { zxid } = await client.call(getData("/shared", true));
  await root.call(setACL("/shared", ALICE_ONLY));
  await root.call(setData("/shared", "new"));
  await client.call(setWatches({ relativeZxid: zxid, dataWatches: ["/shared"] }));
  assert.deepEqual(await eventsOf(client), []);
});

test("a client that resumes its session learns that a protected node was deleted", async () => {
  for (const protection of ["an ACL", "a role"] as const) {
    const { bed, root } = await startProtected(protection);
    const before = await bed.client();
    await before.call(login("alice"));
    const { zxid } = await before.call(getData("/hers/child", true));
    const after = await bed.client(before.session);
    await root.call(remove("/hers/child"));
    after.sendBatch(login("alice"), setWatches({ relativeZxid: zxid, dataWatches: ["/hers/child"] }));
    assert.deepEqual(await eventsOf(after), [event(NodeDeleted, "/hers/child")], protection);
  }
});

test("a role for the children of the root does not reveal changes of the root under its empty name", async () => {
  const { bed, root } = await startProtected("a role");
  const roles = { allEvents: { members: ["world:anyone"], paths: { "/*": "r" } } };
  assert.equal(await root.outcome(setData(ROLES_PATH, JSON.stringify(roles))), "OK");
  const client = await bed.client();
  await client.call(setWatches({ childWatches: ["", "/", "/hers"] }));
  assert.deepEqual(await eventsOf(client), [event(NodeChildrenChanged, "/hers")]);
});
