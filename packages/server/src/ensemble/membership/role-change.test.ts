/**
 * Role changes at every stage of a sync, on slow disks. Work from one term never leaks into the next, and the disk
 * always holds a history that the ensemble can continue from.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { CreateMode } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { create, dataOf, getData, type Reply, setData, sync } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import { FakeLearner } from "../testing/fake-learner.ts";
import { type Member, QUORUM_PORT } from "../testing/member.ts";

const SLOW_SYNC_MS = 30;

const WRITES = 1000;
/** More writes than the leader can apply while its term is ending. */
const MANY_WRITES = 4000;

test("a leader that applies slowly responds to a sync only after it has applied all earlier writes", async () => {
  const ensemble = await Ensemble.start();
  const { leader } = ensemble;
  const writer = await ensemble.client(leader);
  const reader = await ensemble.client(leader);
  await writer.call(create("/n"));
  let hasSentRead = false;
  leader.onApplied = ({ header }) => {
    leader.slowDown();
    // At this point the last write is committed, but most writes are not applied yet.
    if (hasSentRead || header.cxid !== 100) return;
    hasSentRead = true;
    reader.sendBatch(sync("/n"), getData("/n"));
  };
  writer.sendBatch(...Array.from({ length: WRITES }, (_, i) => setData("/n", `${i}`)));
  await ensemble.run(200);
  const replies = reader.take().filter((packet) => packet.kind === "reply");
  assert.equal(replies.length, 2);
  assert.equal(dataOf(replies[1] as Reply), `${WRITES - 1}`);
  await ensemble.assertConverged();
  await ensemble.end();
});

test("a leader that steps down with many unapplied transactions applies each of them exactly once", async () => {
  const ensemble = await Ensemble.start({ settings: { globalOutstandingLimit: 100_000 } });
  const { leader, followers } = ensemble;
  const [follower] = followers as [Member, ...Member[]];
  const writer = await ensemble.client(leader);
  leader.onApplied = ({ header }) => {
    leader.slowDown();
    if (header.cxid !== 100) return;
    leader.onApplied = () => {};
    // A voter that has accepted a later epoch makes the leader step down immediately.
    const connection = ensemble.network.host("10.0.7.7").connect({ host: leader.host, port: QUORUM_PORT });
    new FakeLearner(connection, { id: follower.id, lastZxid: 0, currentEpoch: 0, acceptedEpoch: 9 });
  };
  writer.sendBatch(
    ...Array.from({ length: MANY_WRITES }, () => create("/n-", { mode: CreateMode.PERSISTENT_SEQUENTIAL })),
  );
  await ensemble.until("the leader steps down", () => leader.logged("warn").includes("looking for a leader again"));
  await ensemble.assertConverged();
  assert.equal(leader.tree.nodes.numChildren(leader.tree.nodes.findPath("/")), MANY_WRITES + 1);
  await ensemble.end();
});

/** The result of `findPath` for a path that does not exist. */
const NONE = -1;

/** The states in which a member starts its sync. */
const initialStates = {
  "is behind": async () => {},
  "has lost its disk": async (_: Ensemble, victim: Member) => victim.wipe(),
} as const;

for (const [initialState, prepare] of Object.entries(initialStates)) {
  for (const fault of ["partitioned", "killed", "powered off"] as const) {
    test(`a member that ${initialState} recovers after it is ${fault} at any stage of its sync`, async () => {
      const ensemble = await Ensemble.start({
        latencyMs: 1,
        settings: { snapshotSizeFactor: -1, commitLogCount: 500 },
      });
      const victim = ensemble.followers[0] as Member;
      for (let afterMs = 0; afterMs < 240; afterMs += 20) {
        await victim.kill();
        await prepare(ensemble, victim);
        const client = await ensemble.client(ensemble.leader);
        for (let i = 0; i < 3; i++) await client.call(create("/n-", { mode: CreateMode.PERSISTENT_SEQUENTIAL }));
        victim.disk.syncDelayMs = SLOW_SYNC_MS;
        await victim.start();
        await ensemble.run(afterMs);
        if (fault === "partitioned") {
          ensemble.isolate(victim);
          await ensemble.run(1500);
          ensemble.heal();
        } else if (fault === "killed") await ensemble.restart(victim);
        else {
          await victim.powerFailure();
          await victim.start();
        }
        await ensemble.waitUntilServing();
      }
      await ensemble.assertConverged();
      await ensemble.restart(victim);
      await ensemble.assertConverged();
      await ensemble.end();
    });
  }
}

for (const seed of [1, 2, 3, 4]) {
  test(`acknowledged writes survive random faults on any member: seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    const settings = { snapCount: 10, snapshotSizeFactor: seed % 2 === 0 ? -1 : 0.33 };
    const ensemble = await Ensemble.start({ servers: seed % 2 === 0 ? 5 : 3, observers: 1, latencyMs: 1, settings });
    const acknowledged = new Set<string>();
    for (let round = 0; round < 25; round++) {
      await write(ensemble, random, { round, acknowledged });
      const victim = ensemble.members[random.int(ensemble.members.length)] as Member;
      victim.disk.syncDelayMs = random.int(40);
      await injectRandomFault(ensemble, victim, random);
      await ensemble.run(random.int(400));
      ensemble.heal();
      for (const member of ensemble.members) if (!member.isUp) await member.start();
    }
    await ensemble.assertConverged();
    const { tree } = ensemble.leader;
    for (const path of acknowledged) {
      assert.notEqual(tree.nodes.findPath(path), NONE, `${path} was acknowledged and is lost`);
    }
    for (const member of ensemble.members) await member.powerFailure();
    for (const member of ensemble.members) await member.start();
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

async function write(
  ensemble: Ensemble,
  random: SeededRandom,
  { round, acknowledged }: { round: number; acknowledged: Set<string> },
): Promise<void> {
  const servers = ensemble.up.filter(({ role }) => role !== null);
  if (servers.length === 0) return;
  const client = await ensemble.connect(servers[random.int(servers.length)] as Member);
  if ((await client.handshake()) === undefined) return;
  const paths = new Map<number, string>();
  for (let i = 0; i < 10; i++) {
    const path = `/r${round}-${i}`;
    paths.set(client.send(create(path, { data: "x".repeat(random.int(2000)) })), path);
    client.send(setData("/r0-0", `${round}`));
  }
  await ensemble.run(random.int(60));
  for (const packet of client.take()) {
    const path = packet.kind === "reply" && packet.err === 0 ? paths.get(packet.xid) : undefined;
    if (path !== undefined) acknowledged.add(path);
  }
}

async function injectRandomFault(ensemble: Ensemble, victim: Member, random: SeededRandom): Promise<void> {
  switch (random.int(6)) {
    case 0:
      return victim.kill();
    case 1:
      return victim.powerFailure();
    case 2:
      return ensemble.restart(victim);
    case 3:
      return victim.stop();
    case 4:
      return ensemble.isolate(victim);
    default: {
      // A one-way partition to one other member.
      const other = ensemble.members[random.int(ensemble.members.length)] as Member;
      if (other !== victim) ensemble.network.cut(victim.host, other.host);
    }
  }
}
