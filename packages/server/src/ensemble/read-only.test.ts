/** Read-only mode: how a member without a quorum treats read-only clients and other clients. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode, OpCode } from "@vivarium/core/protocol";
import {
  closeSession,
  create,
  createBody,
  dataOf,
  exists,
  getData,
  multi,
  ping,
  remove,
  setData,
  summarizePackets,
  sync,
} from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const READER = { readOnly: true };
const EPHEMERAL = { mode: CreateMode.EPHEMERAL };

/** Starts an ensemble, creates `/n`, runs `before`, and kills all members except one follower. */
async function startAndLoseQuorum(
  settings: Record<string, boolean> = {},
  before = async (_: Ensemble, __: Member) => {},
) {
  const ensemble = await Ensemble.start({ settings: { "readonlymode.enabled": true, ...settings } });
  const [remaining, ...others] = [...ensemble.followers, ensemble.leader] as [Member, Member, Member];
  const writer = await ensemble.client(remaining);
  assert.equal(await writer.outcome(create("/n", { data: "known" })), "OK");
  await before(ensemble, remaining);
  for (const other of others) await other.kill();
  await ensemble.until("the member has lost its quorum", () => remaining.role === null);
  return { ensemble, remaining, others };
}

test("after two seconds without a leader, a member serves read-only clients and reports read-only mode", async () => {
  const { ensemble, remaining } = await startAndLoseQuorum();
  await ensemble.run(1500);
  assert.equal(await ensemble.fourLetterWord(remaining, "isro"), "null");
  assert.equal(
    await (await ensemble.connect(remaining)).handshake(READER),
    undefined,
    "clients are refused during the grace period",
  );
  await ensemble.run(1000);
  assert.equal(await ensemble.fourLetterWord(remaining, "isro"), "ro");
  assert.match(
    await ensemble.fourLetterWord(remaining, "srvr"),
    /^.*\nREAD-ONLY mode; serving only read-only clients\n(.*\n)*Mode: read-only$/m,
  );
  assert.match(await ensemble.fourLetterWord(remaining, "mntr"), /^zk_server_state\tread-only$/m);
  const reader = await ensemble.client(remaining, { ...READER, timeOut: 2000 });
  assert.equal(reader.connectResponse?.readOnly, true);
  assert.equal(dataOf(await reader.call(getData("/n"))), "known");
  assert.equal(await reader.outcome(exists("/none", true)), "NONODE");
  for (let i = 0; i < 20; i++) {
    reader.send(ping);
    await ensemble.run(200);
  }
  assert.equal(reader.isClosed, false);
  await ensemble.run(3000);
  assert.equal(reader.isClosed, true, "an idle session also expires in read-only mode");
  await ensemble.end();
});

test("writes and syncs are refused with NOTREADONLY, in order, and change nothing", async () => {
  const { ensemble, remaining } = await startAndLoseQuorum();
  await ensemble.run(2500);
  const digest = remaining.tree.digest();
  const reader = await ensemble.client(remaining, READER);
  reader.sendBatch(
    getData("/n"),
    create("/m"),
    create("/e", EPHEMERAL),
    setData("/n", "new"),
    remove("/n"),
    multi({ type: OpCode.create, ...createBody("/m") }),
    sync("/"),
    getData("/n"),
    closeSession,
  );
  await ensemble.settle();
  const refused = [2, 3, 4, 5, 6, 7].map((xid) => `#${xid} NOTREADONLY`);
  assert.deepEqual(summarizePackets(reader.take()), ["#1 OK", ...refused, "#8 OK", "#9 OK"]);
  assert.equal(reader.isClosed, true);
  assert.equal(remaining.tree.digest(), digest);
  await ensemble.end();
});

test("read-only mode refuses read-write clients and clients with a global session", async () => {
  let owner: Awaited<ReturnType<Ensemble["client"]>> | undefined;
  const { ensemble, remaining, others } = await startAndLoseQuorum({}, async (ensemble, member) => {
    owner = await ensemble.client(member, { timeOut: 4000 });
    await owner.call(create("/mine", EPHEMERAL));
  });
  assert.ok(owner !== undefined);
  await ensemble.run(2500);
  for (const connectOptions of [{}, { readOnly: null }, owner.session, { ...owner.session, ...READER }]) {
    const client = await ensemble.connect(remaining);
    assert.equal(await client.handshake(connectOptions), undefined);
    assert.equal(client.isClosed, true);
  }
  await ensemble.run(20_000);
  for (const other of others) await other.start();
  await ensemble.waitUntilServing();
  const reconnectedClient = await ensemble.client(remaining, owner.session);
  assert.equal(
    await reconnectedClient.outcome(exists("/mine")),
    "OK",
    "the session did not expire while there was no quorum",
  );
  await ensemble.assertConverged();
  await ensemble.end();
});

for (const localSessionsEnabled of [false, true]) {
  const outcome = localSessionsEnabled ? "stays valid" : "has expired";
  test(`read-only clients are disconnected when a leader is elected; with localSessionsEnabled=${localSessionsEnabled} their session ${outcome}`, async () => {
    const { ensemble, remaining, others } = await startAndLoseQuorum({ localSessionsEnabled });
    await ensemble.run(2500);
    const reader = await ensemble.client(remaining, READER);
    await reader.call(getData("/n", true));
    for (const other of others) await other.start();
    await ensemble.waitUntilServing();
    assert.equal(reader.isClosed, true);
    assert.equal(await ensemble.fourLetterWord(remaining, "isro"), "rw");
    const returningClient = await ensemble.connect(remaining);
    const greeting = await returningClient.handshake({ ...reader.session, ...READER });
    assert.equal(greeting?.sessionId, localSessionsEnabled ? reader.session.sessionId : 0n);
    assert.equal(greeting?.readOnly, false);
    const writer = await ensemble.client(remaining, READER);
    assert.equal(await writer.outcome(setData("/n", "new")), "OK");
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a member that starts without a quorum serves its data on disk to read-only clients", async () => {
  const { ensemble, remaining } = await startAndLoseQuorum();
  await ensemble.restart(remaining);
  await ensemble.run(2500);
  const reader = await ensemble.client(remaining, READER);
  assert.equal(dataOf(await reader.call(getData("/n"))), "known");
  await remaining.stop();
  await ensemble.settle();
  assert.equal(reader.isClosed, true);
  remaining.wipe();
  await remaining.start();
  await ensemble.run(2500);
  assert.equal(
    await ensemble.fourLetterWord(remaining, "isro"),
    "null",
    "a member without data does not enter read-only mode",
  );
  await ensemble.end();
});

test("a member that has synced an empty history serves read-only clients, even after a restart", async () => {
  const ensemble = await Ensemble.start({ settings: { "readonlymode.enabled": true } });
  const [remaining, ...others] = [...ensemble.followers, ensemble.leader] as [Member, Member, Member];
  assert.equal(remaining.tree.lastProcessedZxid, 0);
  for (const other of others) await other.kill();
  for (const prepare of [async () => {}, () => ensemble.restart(remaining)]) {
    await prepare();
    await ensemble.run(2500);
    const reader = await ensemble.client(remaining, READER);
    assert.equal(await reader.outcome(exists("/")), "OK");
  }
  await ensemble.end();
});

test("a member that has never synced does not serve read-only clients, even after a restart", async () => {
  const ensemble = new Ensemble({ settings: { "readonlymode.enabled": true } });
  const isolatedMember = ensemble.member(1);
  for (let starts = 0; starts < 2; starts++) {
    await ensemble.restart(isolatedMember);
    await ensemble.run(2500);
    assert.equal(await ensemble.fourLetterWord(isolatedMember, "isro"), "null");
  }
  await ensemble.end();
});
