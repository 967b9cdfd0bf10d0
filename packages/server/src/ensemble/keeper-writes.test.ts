/** ClickHouse Keeper's checks and writes on each role of an ensemble. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode } from "@vivarium/core/jute";
import { CreateMode, ExtendedOp, errorName, MultiResponse, OpCode, opName, VirtualPath } from "@vivarium/core/protocol";
import {
  alone,
  checkNotExists,
  create,
  createdPath,
  createIfNotExists,
  dataOf,
  exists,
  getData,
  multi,
  ping,
  type RawClient,
  removeRecursive,
} from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const WRITES = [
  ...[createIfNotExists, removeRecursive].map((build) => alone(build("/a"))),
  multi(checkNotExists("/a")),
];

function eachRole(ensemble: Ensemble): Member[] {
  return [ensemble.leader, ensemble.followers[0] as Member, ensemble.member(4)];
}

async function optedIn(ensemble: Ensemble, member: Member, options = {}): Promise<RawClient> {
  const client = await ensemble.client(member, options);
  assert.equal(await client.outcome(getData(VirtualPath.extensions)), "OK");
  return client;
}

for (const [via, settings] of Object.entries({ leader: {}, "observer master": { observerMasterPort: 2191 } })) {
  test(`every role gives the same replies and logs only multis, with an observer of the ${via}`, async () => {
    const ensemble = await Ensemble.start({ observers: 1, settings });
    for (const member of eachRole(ensemble)) {
      const client = await optedIn(ensemble, member);
      const logged: string[] = [];
      ensemble.leader.onApplied = ({ header, body }) => {
        const parts = body.type === OpCode.multi ? body.txns : [];
        logged.push([header, ...parts].map(({ type }) => opName(type)).join(" "));
      };
      for (const _ of [1, 2]) assert.equal(createdPath(await client.call(alone(createIfNotExists("/a")))), "/a");
      const ops = [createIfNotExists("/a/b"), removeRecursive("/a"), checkNotExists("/a"), createIfNotExists("/a")];
      assert.deepEqual(decode(MultiResponse, (await client.call(multi(...ops))).body), [
        { type: ExtendedOp.createIfNotExists, path: "/a/b" },
        { type: ExtendedOp.removeRecursive },
        { type: ExtendedOp.checkNotExists },
        { type: ExtendedOp.createIfNotExists, path: "/a" },
      ]);
      const failed = decode(
        MultiResponse,
        (await client.call(multi(removeRecursive("/a"), createIfNotExists("/a/b")))).body,
      );
      assert.deepEqual(
        failed.map((part) => "err" in part && errorName(part.err)),
        ["OK", "NONODE"],
      );
      assert.equal(await client.outcome(alone(removeRecursive("/"))), "BADARGUMENTS");
      assert.equal(await client.outcome(alone(checkNotExists("/none"))), "OK");
      assert.equal(await client.outcome(alone(removeRecursive("/a"))), "OK");
      assert.deepEqual(logged, [
        "multi create",
        "multi check",
        "multi create delete delete check check create",
        "multi error error",
        "error",
        "multi delete check",
      ]);
      ensemble.leader.onApplied = () => {};
    }
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("the leader refuses Keeper's parts in a multi that a learner forwards as an ordinary one", async () => {
  const ensemble = await Ensemble.start();
  const client = await ensemble.client(ensemble.followers[0] as Member);
  assert.equal(await client.outcome(multi(createIfNotExists("/a"))), "MARSHALLINGERROR");
  assert.equal(await client.outcome(exists("/a")), "NONODE");
  await ensemble.end();
});

test("under a leader without the extensions, writes are refused in order and checks still work", async () => {
  const ensemble = new Ensemble();
  ensemble.member(3).settings = { extensionsEnabled: false };
  for (const id of [3, 2, 1]) await ensemble.member(id).start();
  await ensemble.waitUntilServing();
  assert.equal(ensemble.leader.id, 3);
  const client = await ensemble.client(ensemble.member(1));
  assert.doesNotMatch(dataOf(await client.call(getData(VirtualPath.extensions))), /keeper-writes/);
  const zxid = ensemble.leader.tree.lastProcessedZxid;
  client.take();
  client.sendBatch(create("/a"), ...WRITES, alone(checkNotExists("/a")), alone(checkNotExists("/none")));
  await ensemble.settle();
  const outcomes = client.replies.map(({ err }) => errorName(err));
  assert.deepEqual(outcomes, ["OK", ...WRITES.map(() => "UNIMPLEMENTED"), "NODEEXISTS", "OK"]);
  assert.equal(ensemble.leader.tree.lastProcessedZxid, zxid + 1, "only the create was forwarded");
  await ensemble.end();
});

test("a read-only server refuses the writes and answers the checks", async () => {
  const ensemble = await Ensemble.start({ settings: { "readonlymode.enabled": true } });
  const [remaining, ...others] = [...ensemble.followers, ensemble.leader] as [Member, Member, Member];
  for (const other of others) await other.kill();
  await ensemble.run(5000);
  const client = await optedIn(ensemble, remaining, { readOnly: true });
  for (const request of WRITES) assert.equal(await client.outcome(request), "NOTREADONLY");
  assert.equal(await client.outcome(alone(checkNotExists("/"))), "NODEEXISTS");
  assert.equal(await client.outcome(alone(checkNotExists("/none"))), "OK");
  await ensemble.end();
});

for (const canUpgrade of [true, false]) {
  test(`an ephemeral createIfNotExists ${canUpgrade ? "upgrades" : "is refused for"} a local session`, async () => {
    const settings = { localSessionsEnabled: true, localSessionsUpgradingEnabled: canUpgrade };
    const ensemble = await Ensemble.start({ observers: 1, settings });
    for (const member of eachRole(ensemble)) {
      for (const isAlone of [true, false]) {
        const client = await optedIn(ensemble, member);
        const { sessionId } = client.session;
        for (const request of WRITES) assert.equal(await client.outcome(request), "OK");
        assert.equal(ensemble.leader.tree.sessions.has(sessionId), false);
        const op = createIfNotExists(`/${member.id}-${isAlone}`, { mode: CreateMode.EPHEMERAL });
        const { err, body } = await client.call(isAlone ? alone(op) : multi(op));
        const [part] = isAlone ? [{ err }] : decode(MultiResponse, body);
        const outcome = part !== undefined && "err" in part ? errorName(part.err) : "OK";
        assert.equal(outcome, canUpgrade ? "OK" : "EPHEMERALONLOCALSESSION");
        assert.deepEqual(ensemble.leader.tree.ephemerals(sessionId), canUpgrade ? [op.path] : []);
      }
    }
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a write of a session that has moved changes nothing and closes its connection", async () => {
  const ensemble = await Ensemble.start();
  const [first, second] = ensemble.followers as [Member, Member];
  for (const request of [alone(createIfNotExists("/a")), multi(checkNotExists("/a"), createIfNotExists("/a"))]) {
    const stale = await optedIn(ensemble, first);
    const current = await ensemble.client(second, stale.session);
    stale.take();
    stale.send(request);
    await ensemble.settle();
    assert.deepEqual([stale.isClosed, stale.replies], [true, []]);
    assert.equal(await current.outcome(exists("/a")), "NONODE");
  }
  await ensemble.end();
});

test("a busy leader serves its clients between forwarded recursive deletes", async () => {
  const ensemble = await Ensemble.start({ settings: { tickTime: 20_000, "jute.maxbuffer": 10_000 } });
  const { leader } = ensemble;
  const [writer, pingClient] = [await ensemble.client(ensemble.followers[0] as Member), await ensemble.client(leader)];
  const { stats } = leader.peer.status();
  const proposalsAtPings = [stats.proposals];
  pingClient.onPacket = () => {
    if (proposalsAtPings.push(stats.proposals) < 300) pingClient.send(ping);
  };
  leader.slowDown();
  writer.sendBatch(...Array.from({ length: 60 }, () => alone(removeRecursive("/a"))));
  pingClient.send(ping);
  await ensemble.run(100);
  assert.equal(writer.replies.length, 60);
  // For ordinary small writes, the leader checks its time slice only after every sixteenth.
  const steps = proposalsAtPings.slice(1).map((proposals, index) => proposals - (proposalsAtPings[index] as number));
  assert.ok(Math.max(...steps) > 0 && Math.max(...steps) < 16, `proposals between pings: ${steps.filter(Boolean)}`);
  await ensemble.end();
});
