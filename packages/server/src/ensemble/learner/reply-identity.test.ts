/**
 * Each reply must match its request, even if a session is connected to two servers and restarts its xids on each
 * connection, as kazoo does.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode, errorName, OpCode, type Txn, type TxnBody, type Zxid } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import {
  closeSession,
  create,
  createBody,
  createdPath,
  multi,
  type RawClient,
  type Reply,
  type Request,
  remove,
  setData,
  summarizePackets,
} from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const SLOW_SYNC_MS = 200;
/** As under an Apache leader, a resumption does not wait for a commit, so it can overtake the session's writes. */
const UNLOGGED_MOVES = { connectionHoldMs: 0 };

/** Two requests with the same xid. The session moves and sends the second before the first is committed. */
const cases: readonly { name: string; first: Request; second: Request; expectedReply: string }[] = [
  { name: "a delete, then a setData", first: remove("/gone"), second: setData("/n", "1"), expectedReply: "#1 OK" },
  {
    name: "a create, then a refused setData",
    first: create("/x"),
    second: setData("/n", "1", 7),
    expectedReply: "#1 BADVERSION",
  },
  { name: "a refused create, then a delete", first: create("/n"), second: remove("/gone"), expectedReply: "#1 OK" },
  {
    name: "two setData requests",
    first: setData("/gone", "1"),
    second: setData("/n", "1", 7),
    expectedReply: "#1 BADVERSION",
  },
];

for (const { name, first, second, expectedReply } of cases) {
  test(`a session that moves with a request in flight gets the matching replies: ${name}`, async () => {
    const ensemble = await Ensemble.start({ settings: UNLOGGED_MOVES });
    const [a, b] = ensemble.followers as [Member, Member];
    const oldClient = await ensemble.client(a);
    for (const path of ["/n", "/gone"]) assert.equal(await oldClient.outcome(create(path)), "OK");
    for (const { disk } of ensemble.members) disk.syncDelayMs = SLOW_SYNC_MS;
    oldClient.take();
    oldClient.send(first, 1);
    await ensemble.settle();
    const movedClient = await ensemble.client(b, oldClient.session);
    movedClient.send(second, 1);
    await ensemble.run(4 * SLOW_SYNC_MS);
    assert.deepEqual(summarizePackets(movedClient.take()), [expectedReply]);
    assert.deepEqual(summarizePackets(oldClient.take()).length, 1);
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

/** A unique request, with the replies that are valid for it. */
interface TestRequest {
  readonly request: Request;
  /** Whether a transaction results from exactly this request. */
  matchesTransaction(body: TxnBody, reply: Reply): boolean;
  /** The errors with which the request may fail. */
  readonly allowedErrors: readonly string[];
}

const requestFactories: readonly ((name: string) => TestRequest)[] = [
  (name) => ({
    request: create(`/${name}`, { data: name }),
    matchesTransaction: (body, reply) =>
      body.type === OpCode.create && body.path === `/${name}` && createdPath(reply) === body.path,
    allowedErrors: [],
  }),
  (name) => ({
    request: create("/s-", { data: name, mode: CreateMode.PERSISTENT_SEQUENTIAL }),
    matchesTransaction: (body, reply) =>
      body.type === OpCode.create && text(body.data) === name && createdPath(reply) === body.path,
    allowedErrors: [],
  }),
  (name) => ({
    request: setData("/n", name),
    matchesTransaction: (body) => body.type === OpCode.setData && text(body.data) === name,
    allowedErrors: [],
  }),
  () => ({ request: setData("/n", "", 1 << 30), matchesTransaction: () => false, allowedErrors: ["BADVERSION"] }),
  () => ({ request: remove("/missing"), matchesTransaction: () => false, allowedErrors: ["NONODE"] }),
  () => ({ request: create("/n"), matchesTransaction: () => false, allowedErrors: ["NODEEXISTS"] }),
  (name) => ({
    request: multi({ type: OpCode.create2, ...createBody(`/${name}`) }),
    matchesTransaction: ({ type, ...body }) =>
      type === OpCode.multi && "txns" in body && body.txns.length === 1 && "path" in (body.txns[0] as TxnBody),
    allowedErrors: [],
  }),
];

function text(data: Uint8Array | null): string {
  return Buffer.from(data ?? []).toString();
}

/** The session's connection to one member, with the requests sent on it in xid order. */
interface SessionConnection {
  readonly member: Member;
  client: RawClient;
  sent: TestRequest[];
}

function checkReplies({ client, sent, member }: SessionConnection, txns: ReadonlyMap<Zxid, Txn>): number {
  const replies = client.take().filter((packet) => packet.kind === "reply");
  for (const reply of replies) {
    const testRequest = sent[reply.xid - 1];
    const body = txns.get(reply.zxid)?.body;
    assert.ok(
      testRequest !== undefined && body !== undefined,
      `server ${member.id} sent a reply that matches no request or transaction`,
    );
    const outcome = errorName(reply.err);
    if (outcome !== "OK") assert.ok(testRequest.allowedErrors.includes(outcome), `${outcome} from server ${member.id}`);
    else
      assert.ok(
        testRequest.matchesTransaction(body, reply),
        `server ${member.id} replied with the transaction of another request`,
      );
  }
  return replies.length;
}

test("each reply matches its request, however one session's requests interleave across servers", async () => {
  let replyCount = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const random = new SeededRandom(seed);
    const latencies = Array.from({ length: 5 }, () => random.int(6));
    const latencyMs = (from: string, to: string): number => (latencies[Number(from.at(-1)) % 5] ?? 0) + (to.length % 2);
    const ensemble = await Ensemble.start({ observers: 1, latencyMs, settings: UNLOGGED_MOVES });
    const txns = new Map<Zxid, Txn>();
    ensemble.leader.onApplied = (txn) => txns.set(txn.header.zxid, txn);
    const firstClient = await ensemble.client(ensemble.leader);
    assert.equal(await firstClient.outcome(create("/n")), "OK");
    const { session } = firstClient;
    const connections: SessionConnection[] = [{ member: ensemble.leader, client: firstClient, sent: [] }];
    firstClient.take();
    for (const member of ensemble.members) {
      if (member !== ensemble.leader)
        connections.push({ member, client: await ensemble.client(member, session), sent: [] });
    }
    for (let i = 0; i < 120; i++) {
      const connection = connections[random.int(connections.length)] as SessionConnection;
      if (connection.client.isClosed || random.int(20) === 0) {
        replyCount += checkReplies(connection, txns);
        connection.client.connection.destroy();
        connection.client = await ensemble.connect(connection.member);
        connection.client.sendConnectRequest(session);
        connection.sent = [];
        await ensemble.run(random.int(20));
      }
      for (let n = random.int(4); n >= 0; n--) {
        const testRequest = (
          requestFactories[random.int(requestFactories.length)] as (typeof requestFactories)[number]
        )(`${seed}-${i}-${n}`);
        connection.client.send(testRequest.request, connection.sent.push(testRequest));
      }
      if (random.int(3) === 0) await ensemble.run(random.int(10));
    }
    await ensemble.run(200);
    for (const connection of connections) replyCount += checkReplies(connection, txns);
    await ensemble.assertConverged();
    await ensemble.end();
  }
  assert.ok(replyCount > 1000, `only ${replyCount} requests got a reply`);
});

test("closing a session through one server also closes its connections to other servers", async () => {
  const ensemble = await Ensemble.start();
  const [a, b] = ensemble.followers as [Member, Member];
  const first = await ensemble.client(a);
  const second = await ensemble.client(b, first.session);
  first.send(closeSession, 1);
  second.send(setData("/zookeeper", ""), 1);
  await ensemble.run(100);
  assert.ok(first.isClosed && second.isClosed);
  await ensemble.assertConverged();
  await ensemble.end();
});
