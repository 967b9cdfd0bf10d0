// Role-based access control: while /zookeeper/roles exists, its rules apply in addition to ACLs.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { type ACL, AddWatchMode, CreateMode, OPEN_ACL_UNSAFE, OpCode, Perms } from "@vivarium/core/protocol";
import {
  addWatch,
  auth,
  create,
  exists,
  getChildren,
  getData,
  multi,
  type RawClient,
  type Request,
  remove,
  setACL,
  setData,
  summarizePackets,
  watchAll,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";

const ROLES = "/zookeeper/roles";
const SUPER = { "DigestAuthenticationProvider.superDigest": "super:xQJmxLMiHGwaqBvst5y6rkB6HQs=" };
const ALICE = `digest:alice:${createHash("sha1").update("alice:secret").digest("base64")}`;
const roles = JSON.stringify({
  writers: { members: [ALICE], paths: { "/app/**": "cdrwa" } },
  readers: { members: ["world:anyone"], paths: { "/": "r", "/app/*/open": "r" } },
});

/** Starts a server with open ACLs and three clients: the super user, alice and an unauthenticated client. */
async function setup() {
  const bed = await TestBed.start(SUPER);
  const [root, alice, other] = [await bed.client(), await bed.client(), await bed.client()];
  await root.call(auth("digest", "super:admin"));
  await alice.call(auth("digest", "alice:secret"));
  for (const path of ["/app", "/app/a", "/app/a/open", "/else"]) await other.call(create(path));
  return { bed, root, alice, other };
}

async function outcomes(client: RawClient, ...requests: Request[]): Promise<string> {
  const results: string[] = [];
  for (const request of requests) results.push(await client.outcome(request));
  return results.join(" ");
}

test("requests that no role allows are refused at once, on existing connections and after a restart", async () => {
  const { bed, root, alice, other } = await setup();
  assert.equal(await other.outcome(setData("/app/a", "x")), "OK");
  assert.equal(await root.outcome(create(ROLES, { data: roles })), "OK");
  const reads = ["/", "/app", "/app/a", "/app/a/open", "/else", ROLES].map((path) => getData(path));
  const run = async (client: RawClient, requests: Request[]) => outcomes(client, ...requests);
  assert.equal(await run(other, reads), "OK NOAUTH NOAUTH OK NOAUTH NOAUTH");
  assert.equal(await run(alice, reads), "OK OK OK OK NOAUTH NOAUTH");
  assert.equal(await run(root, reads), "OK OK OK OK OK OK");
  const others = [
    exists("/app/a"),
    getChildren("/app"),
    setData("/app/a", ""),
    setACL("/app/a", OPEN_ACL_UNSAFE),
    create("/app/b"),
    remove("/app/b"),
    create("/c"),
  ];
  assert.equal(await run(other, others), "NOAUTH NOAUTH NOAUTH NOAUTH NOAUTH NOAUTH NOAUTH");
  assert.equal(await run(alice, others), "OK OK OK OK OK OK NOAUTH");
  await bed.restart();
  assert.equal(await run(await bed.client(), reads), "OK NOAUTH NOAUTH OK NOAUTH NOAUTH");
  const reconnectedRoot = await bed.client();
  await reconnectedRoot.call(auth("digest", "super:admin"));
  assert.equal(await reconnectedRoot.outcome(remove(ROLES)), "OK");
  assert.equal(await run(await bed.client(), reads), "OK OK OK OK OK NONODE");
  await bed.stop();
});

test("a role grants nothing that the node's ACL denies", async () => {
  const { bed, root, alice } = await setup();
  const rootOnly: ACL[] = [{ perms: Perms.ALL, id: { scheme: "ip", id: "1.2.3.4" } }];
  await root.call(setACL("/app/a", rootOnly));
  await root.call(create(ROLES, { data: roles }));
  assert.equal(await outcomes(alice, getData("/app"), getData("/app/a")), "OK NOAUTH");
  await bed.stop();
});

test("only the super user can create, change or delete roles, even in a multi and regardless of their ACL", async () => {
  const { bed, root, alice } = await setup();
  const inMulti = multi({ type: OpCode.delete, path: ROLES, version: -1 });
  assert.equal(await alice.outcome(create(ROLES, { data: roles })), "NOAUTH");
  assert.equal(await root.outcome(create(ROLES, { data: roles })), "OK");
  const changes = [setData(ROLES, "{}"), remove(ROLES), setACL(ROLES, OPEN_ACL_UNSAFE), inMulti];
  assert.equal(
    await outcomes(alice, ...changes),
    "NOAUTH NOAUTH NOAUTH OK",
    "a multi reports the error in its results",
  );
  assert.equal(await outcomes(root, getData(ROLES), setData(ROLES, "{}")), "OK OK");
  assert.equal(await alice.outcome(getData("/")), "NOAUTH", "no client has a role now");
  await bed.stop();
});

test("invalid or ephemeral roles are refused and change nothing", async () => {
  const { bed, root, other } = await setup();
  assert.equal(await root.outcome(create(ROLES, { data: "{" })), "BADARGUMENTS");
  assert.equal(await root.outcome(create(ROLES, { data: roles, mode: CreateMode.EPHEMERAL })), "BADARGUMENTS");
  assert.equal(await other.outcome(getData("/else")), "OK");
  await root.call(create(ROLES, { data: roles }));
  assert.equal(await root.outcome(setData(ROLES, '{"r":{"members":["alice"],"paths":{}}}')), "BADARGUMENTS");
  const problems = bed.logs.records.map(({ fields }) => String(fields["problem"]));
  assert.ok(problems.some((problem) => problem.includes('member "alice" is not a valid identity')));
  assert.equal(await outcomes(other, getData("/else"), getData("/app/a/open")), "NOAUTH OK");
  await bed.stop();
});

test("a client gets no watch events for nodes that its roles do not let it read", async () => {
  const { bed, root, alice, other } = await setup();
  await root.call(create(ROLES, { data: roles }));
  for (const client of [alice, other]) {
    assert.equal(await client.outcome(addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE)), "OK");
    client.take();
  }
  await alice.call(setData("/app/a", "x"));
  await alice.call(setData("/app/a/open", "x"));
  await bed.settle();
  assert.deepEqual(summarizePackets(other.take()), ["event 3 /app/a/open"]);
  other.send(watchAll(["/app/a"]));
  await bed.settle();
  assert.equal(
    summarizePackets(other.take()).some((line) => line.includes("/app/a")),
    false,
  );
  await bed.stop();
});
