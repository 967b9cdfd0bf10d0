// Replication buffers stay within the memory budget, and a learner that fell behind catches up while clients keep writing.
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "@vivarium/core/jute";
import { QuorumPacket, QuorumPacketType, quorumPacket } from "@vivarium/core/protocol";
import { create, type RawClient, setData } from "@vivarium/test-support";
import { Ensemble, type EnsembleOptions } from "./testing/ensemble.ts";
import { type Member, QUORUM_PORT } from "./testing/member.ts";

const BUDGET_BYTES = 1 << 20;
const VALUE = "x".repeat(20_000);
const NODES = 30;
const DISCONNECT_MESSAGE = "disconnected a learner to free memory";

/** A client that keeps overwriting the same nodes as fast as the ensemble responds. */
class OverwriteWorkload {
  /** The highest replication memory usage seen on any member. */
  peakBytes = 0;
  readonly client: RawClient;
  readonly #ensemble: Ensemble;
  #sent = NODES;

  constructor(ensemble: Ensemble, client: RawClient) {
    this.#ensemble = ensemble;
    this.client = client;
  }

  async until(description: string, isDone: () => boolean): Promise<void> {
    await this.#ensemble.until(description, () => {
      while (this.#sent - this.client.replies.length < 4) this.client.send(setData(`/n${this.#sent++ % NODES}`, VALUE));
      for (const { peer } of this.#ensemble.up) {
        this.peakBytes = Math.max(this.peakBytes, peer.status().budget.usedBytesOf("replication"));
      }
      return isDone();
    });
  }

  /** Resolves when `count` more writes have been acknowledged. */
  write(count: number): Promise<void> {
    const goal = this.client.replies.length + count;
    return this.until(`${count} writes`, () => this.client.replies.length >= goal);
  }
}

async function start(options: EnsembleOptions = {}) {
  const settings = { bufferMemoryLimit: BUDGET_BYTES, "jute.maxbuffer": 65_536, ...options.settings };
  const ensemble = await Ensemble.start({ ...options, settings });
  const { leader } = ensemble;
  const client = await ensemble.client(leader);
  for (let i = 0; i < NODES; i++) {
    client.send(create(`/n${i}`, { data: VALUE }));
    await ensemble.until("the node is created", () => client.replies.length > i);
  }
  return { ensemble, leader, load: new OverwriteWorkload(ensemble, client) };
}

function timesLogged(member: Member, message: string): number {
  return member.logs.records.filter((record) => record.message === message).length;
}

for (const { role, observers, settings } of [
  { role: "follower", observers: 0, settings: {} },
  { role: "observer", observers: 1, settings: {} },
  { role: "observer of a follower", observers: 1, settings: { observerMasterPort: 2191 } },
]) {
  test(`a partitioned ${role} costs a bounded amount of memory, and catches up under load`, async () => {
    const { ensemble, leader, load } = await start({ observers, settings });
    const laggingMember = ensemble.member(observers === 0 ? 1 : 4);
    ensemble.isolate(laggingMember);
    await load.write(600);
    ensemble.heal();
    const isSynced = () =>
      laggingMember.role !== null && laggingMember.tree.lastProcessedZxid > leader.tree.lastProcessedZxid - 10;
    await load.until("the learner has caught up", isSynced);
    await load.write(50);

    assert.ok(load.peakBytes > BUDGET_BYTES / 8 && load.peakBytes < BUDGET_BYTES, `${load.peakBytes} bytes`);
    assert.equal(
      ensemble.members.reduce((sum, member) => sum + timesLogged(member, DISCONNECT_MESSAGE), 0),
      1,
    );
    assert.equal(timesLogged(leader, "looking for a leader again"), 0);
    await ensemble.assertConverged();
  });
}

test("writers wait while a follower with a slow disk stores a snapshot, so that one sync is enough", async () => {
  const { ensemble, leader, load } = await start();
  const laggingMember = ensemble.member(1);
  await laggingMember.kill();
  await load.write(100);
  await laggingMember.start();
  // Storing the snapshot takes several ticks, in which the writes would fill the budget many times.
  laggingMember.disk.syncDelayMs = 150;
  await load.until("the follower serves", () => laggingMember.role !== null);
  laggingMember.disk.syncDelayMs = 0;
  await load.write(50);

  assert.ok(load.peakBytes < BUDGET_BYTES, `${load.peakBytes} bytes`);
  assert.equal(timesLogged(leader, DISCONNECT_MESSAGE), 0);
  assert.equal(leader.peer.status().stats.snapshotsSent, 1);
  await ensemble.assertConverged();
});

for (const role of ["leader", "follower"]) {
  test(`writers wait for a ${role} with a slow disk, which keeps its role`, async () => {
    const { ensemble, leader, load } = await start();
    const slow = role === "leader" ? leader : ensemble.member(1);
    slow.disk.syncDelayMs = 180;
    await load.write(300);
    slow.disk.syncDelayMs = 0;

    assert.ok(load.peakBytes < BUDGET_BYTES, `${load.peakBytes} bytes`);
    for (const member of ensemble.members) assert.equal(timesLogged(member, "looking for a leader again"), 0);
    await ensemble.assertConverged();
  });
}

for (const { readDelayMs, snapshots } of [
  { readDelayMs: 0, snapshots: 0 },
  { readDelayMs: 5000, snapshots: 1 },
]) {
  test(`a learner gets ${snapshots === 0 ? "a DIFF" : "a snapshot"} if reading the log takes ${readDelayMs} ms`, async () => {
    const { ensemble, leader, load } = await start({ latencyMs: 3 });
    const laggingMember = ensemble.member(1);
    await ensemble.assertConverged();
    await laggingMember.kill();
    // The committed log has space for only six of these writes, so the leader must read its log on disk.
    for (let i = 0; i < 9; i++) assert.equal(await load.client.outcome(setData("/n0", VALUE)), "OK");
    await laggingMember.start();
    // The leader also reads its log to respond to FOLLOWERINFO. That read stays fast, because it takes no virtual time.
    const { stats } = leader.peer.status();
    leader.disk.fault = (operation) => {
      if (operation === "read") ensemble.clock.setTimer(1, () => Object.assign(leader.disk, { readDelayMs }));
      return null;
    };
    await ensemble.waitUntilServing();
    assert.deepEqual([stats.snapshotsSent, timesLogged(laggingMember, "looking for a leader again")], [snapshots, 0]);
    await ensemble.end();
  });
}

test("a leader whose disk hangs does not block writes forever", async () => {
  const { ensemble, leader, load } = await start();
  leader.disk.syncDelayMs = 20_000;
  await load.until("another server leads", () =>
    ensemble.members.some((member) => member !== leader && member.role === "leader"),
  );
  assert.ok(load.peakBytes < BUDGET_BYTES, `${load.peakBytes} bytes`);
  await ensemble.end();
});

test("the leader does not disconnect a follower that the quorum needs, however long its send queue is", async () => {
  const { ensemble, leader, load } = await start({ settings: { replicationMemoryLimit: 4096 } });
  await ensemble.member(1).kill();
  ensemble.network.cut(leader.host, ensemble.member(2).host);
  let polls = 0;
  await load.until("three ticks have passed", () => ++polls > 60);
  ensemble.heal();
  await load.write(20);
  assert.equal(timesLogged(leader, DISCONNECT_MESSAGE) + timesLogged(leader, "looking for a leader again"), 0);
  await ensemble.assertConverged();
});

test("a follower drops its tree before it receives a snapshot, and loads it again if the transfer fails", async () => {
  const { ensemble, load } = await start({ latencyMs: 3 });
  const laggingMember = ensemble.member(1);
  await laggingMember.kill();
  await load.write(100);
  await laggingMember.start();
  const { size } = laggingMember.tree.nodes;
  await ensemble.until("the old tree is gone", () => laggingMember.tree.nodes.size < size);
  ensemble.isolate(laggingMember);
  await ensemble.until("the old tree is back", () => laggingMember.tree.nodes.size === size);
  ensemble.heal();
  await ensemble.assertConverged();
});

for (const { when, sendsLearnerInfo } of [
  { when: "as their first packet", sendsLearnerInfo: false },
  { when: "after OBSERVERINFO", sendsLearnerInfo: true },
]) {
  test(`connections to the quorum port are closed if they start sending a huge packet ${when}`, async () => {
    const { ensemble, leader } = await start();
    const header = (type: number, length: number): Buffer => {
      const bytes = Buffer.alloc(16);
      bytes.writeInt32BE(type, 0);
      bytes.writeInt32BE(length, 12);
      return bytes;
    };
    let openCount = 0;
    for (let id = 100; id < 110; id++) {
      const peer = ensemble.network.host("10.0.8.8").connect({ host: leader.host, port: QUORUM_PORT });
      openCount++;
      peer.onClose = () => void openCount--;
      await ensemble.settle();
      // LearnerInfo: server ID, protocol version and membership version. No identities follow.
      const info = Buffer.alloc(24);
      info.writeInt32BE(id, 4);
      info.writeInt32BE(0x10000, 8);
      if (sendsLearnerInfo) peer.write(Buffer.concat([header(QuorumPacketType.OBSERVERINFO, 20), info]));
      peer.write(Buffer.concat([header(QuorumPacketType.REQUEST, 60 << 20), Buffer.alloc(300_000)]));
    }
    await ensemble.settle();
    assert.equal(openCount, sendsLearnerInfo ? 1 : 0);
    await ensemble.assertConverged();
  });
}

test("the receive buffer that the leader retains after an observer's large packet counts towards the limit", async () => {
  const { ensemble, leader } = await start();
  let openCount = 0;
  for (let id = 100; id < 110; id++) {
    const peer = ensemble.network.host("10.0.8.8").connect({ host: leader.host, port: QUORUM_PORT });
    openCount++;
    peer.onClose = () => void openCount--;
    const info = Buffer.alloc(20);
    info.writeInt32BE(id, 4);
    info.writeInt32BE(0x10000, 8);
    const ack = encode(QuorumPacket, quorumPacket(QuorumPacketType.ACK, 0, new Uint8Array(200_000)));
    for (const bytes of [
      encode(QuorumPacket, quorumPacket(QuorumPacketType.OBSERVERINFO, 0, info)),
      encode(QuorumPacket, quorumPacket(QuorumPacketType.ACKEPOCH, 0, new Uint8Array(4))),
      ack.subarray(0, 1000),
      ack.subarray(1000),
    ]) {
      await ensemble.clock.run(5);
      peer.write(bytes);
    }
  }
  await ensemble.clock.run(5);
  assert.ok(openCount > 0 && openCount < 5, `${openCount} are open`);
  assert.ok(timesLogged(leader, DISCONNECT_MESSAGE) > 0);
  await ensemble.assertConverged();
});
