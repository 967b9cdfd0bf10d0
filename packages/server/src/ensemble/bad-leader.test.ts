/** A learner disconnects from a leader that sends well-formed packets with invalid content, and keeps running. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode, makeZxid, OPEN_ACL_UNSAFE, OpCode, type TxnBody } from "@vivarium/core/protocol";
import { create, setData, trackStop } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import { FakeLeader } from "./testing/fake-leader.ts";
import type { Member } from "./testing/member.ts";

interface Context {
  readonly ensemble: Ensemble;
  readonly leader: FakeLeader;
  readonly member: Member;
}

const OBSERVER_ID = 4;

function createTxn(path: string): TxnBody {
  return { type: OpCode.create, path, data: null, acl: OPEN_ACL_UNSAFE, ephemeral: true, parentCVersion: -1 };
}

async function syncByDiff(leader: FakeLeader): Promise<void> {
  leader.send("DIFF", leader.lastZxid);
  await leader.finishSync();
}

const cases: { input: string; reason: RegExp; act(context: Context): Promise<void> }[] = [
  ...["", "/", "a", "//a", "/zookeeper/"].map((path) => ({
    input: `a create of "${path}"`,
    reason: /invalid path/,
    async act({ leader }: Context) {
      await syncByDiff(leader);
      leader.inform({ type: OpCode.multi, txns: [createTxn(path)] });
      leader.inform({ type: OpCode.closeSession, paths2Delete: [] });
    },
  })),
  {
    input: "an error transaction without an error as the answer to a write",
    reason: /has the error code OK/,
    async act({ ensemble, leader, member }) {
      await syncByDiff(leader);
      const client = await ensemble.connect(member);
      await client.handshake({});
      leader.inform({ type: OpCode.createSession, timeOut: 4000 }, leader.requests.pop());
      await ensemble.settle();
      client.sendBatch(setData("/", "x"));
      await ensemble.settle();
      leader.inform({ type: OpCode.error, err: ErrorCode.OK }, leader.requests.pop());
    },
  },
  {
    input: "a snapshot with a path that is not UTF-8",
    reason: /not valid UTF-8/,
    async act({ leader }) {
      leader.sendSnapshot(
        0,
        ["", "/zookeeper", "/a", Buffer.from("/a/\xff", "latin1")].map((path) => ({ path })),
      );
      await leader.finishSync();
      leader.inform({ type: OpCode.delete, path: "/a" });
      leader.inform(createTxn("/a"));
    },
  },
];

for (const { input, reason, act } of cases) {
  test(`a learner disconnects from a leader that sends ${input}`, async () => {
    const ensemble = await Ensemble.start({ observers: 1 });
    const member = ensemble.member(OBSERVER_ID);
    const leader = await FakeLeader.accept(ensemble, member);
    const stopResult = trackStop(member.peer);
    await leader.announceEpoch(1);
    await act({ ensemble, leader, member });
    await ensemble.run(200);
    assert.ifError(stopResult.error);
    assert.ok(leader.isClosed);
    assert.match(reasonsOf(member), reason);
    await ensemble.end();
  });
}

function reasonsOf(member: Member): string {
  return member.logs.records.map(({ fields }) => fields["reason"] ?? "").join("\n");
}

for (const paths of [[], ["/a", "/b"]]) {
  test(`a joining member with an unfinished copy rejects a DIFF of ${paths.length} transactions`, async () => {
    const ensemble = await Ensemble.start();
    await (await ensemble.client(ensemble.leader)).call(create("/n"));
    const member = ensemble.followers[0] as Member;
    await member.kill();
    member.wipe();
    member.settings = { joinExistingCluster: true };
    const first = await FakeLeader.accept(ensemble, member);
    await first.announceEpoch(1);
    first.sendSnapshot(makeZxid(1, 2), [{ path: "" }]);
    await first.finishSync();
    const second = await FakeLeader.accept(ensemble, member, async () => first.close());
    await second.announceEpoch(1);
    second.send("DIFF", -1);
    for (const path of paths) second.inform(createTxn(path));
    await second.finishSync();
    assert.deepEqual(member.logged("error"), []);
    assert.ok(second.isClosed);
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a learner that is shutting down logs nothing after a malformed transaction", async () => {
  const ensemble = await Ensemble.start();
  const member = ensemble.followers[0] as Member;
  const leader = await FakeLeader.accept(ensemble, member);
  await leader.announceEpoch(1);
  leader.send("DIFF", leader.lastZxid);
  leader.send("NEWLEADER", makeZxid(1, 0));
  await ensemble.settle();
  const stopResult = trackStop(member.peer);
  member.onApplied = () => void member.peer.stop();
  leader.inform(createTxn("/stop"));
  leader.send("INFORM", makeZxid(1, 2), leader.nextEntry(createTxn("/a")).subarray(0, -1));
  leader.inform(createTxn("/b"));
  await ensemble.until("the member stops", () => stopResult.error !== undefined);
  assert.deepEqual(member.logged("error"), []);
  await ensemble.end();
});

// A learner cannot tell these from a fuzzy snapshot, or from data that Apache serves.
for (const { content, nodes } of [
  { content: "no /zookeeper", nodes: [] },
  {
    content: "a child of an ephemeral node",
    nodes: [{ path: "/zookeeper" }, { path: "/a", owner: 1n }, { path: "/a/b", owner: 2n }],
  },
]) {
  test(`a member can follow and then lead after a snapshot with ${content}`, async () => {
    const ensemble = await Ensemble.start();
    const member = ensemble.followers[0] as Member;
    const leader = await FakeLeader.accept(ensemble, member);
    const stopResult = trackStop(member.peer);
    await leader.announceEpoch(2);
    leader.sendSnapshot(makeZxid(2, 1), [{ path: "" }, ...nodes]);
    await leader.finishSync();
    await ensemble.leader.kill();
    leader.close();
    await ensemble.until("the member leads or stops", () => member.role === "leader" || stopResult.error !== undefined);
    await ensemble.settle();
    assert.ifError(stopResult.error);
    assert.equal(member.tree.ephemerals(2n).length, 0);
    await ensemble.end();
  });
}
