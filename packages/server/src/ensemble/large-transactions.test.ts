/** Long steps. The server checks for a due heartbeat after every second unit of work here, so 20 znodes are many. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { Reader } from "@vivarium/core/jute";
import { CreateMode, OpCode, READ_ACL_UNSAFE, zxidEpoch } from "@vivarium/core/protocol";
import {
  closeSession,
  create,
  createBody,
  exists,
  getChildren,
  multi,
  ping,
  type RawClient,
  type Request,
  setACL,
  sync,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";
import type { DataTree } from "../tree/index.ts";
import { Ensemble, type EnsembleOptions } from "./testing/ensemble.ts";
import type { Member, Settings } from "./testing/member.ts";

const NODES = 20;
const STEP_MS = 50;
/** With this time per znode, applying a transaction takes longer than syncLimit and than a bystander's session timeout. */
const MS_PER_NODE = 400;
const BYSTANDER_TIMEOUT_MS = 4000;
setInternalSizes({ whileBusyCount: 2, decodedPathCount: 2 });

const paths = (prefix: string, count = NODES) => Array.from({ length: count }, (_, index) => `/p/${prefix}${index}`);
const createAll = (prefix: string, count = NODES): Request =>
  multi(...paths(prefix, count).map((path) => ({ type: OpCode.create, ...createBody(path) })));

/** One server of either kind. */
interface Target {
  tree(): DataTree;
  client(options?: { timeOut?: number }): Promise<RawClient>;
  connect(): Promise<RawClient>;
  run(ms: number): Promise<void>;
  /** Advances only this server's clock, as a computation does. */
  compute(ms: number): void;
  end(): Promise<void>;
}

type MemberTarget = Target & { ensemble: Ensemble; member: Member };

async function standalone(): Promise<Target> {
  const bed = await TestBed.start();
  return {
    tree: () => bed.server.tree,
    client: (options) => bed.client(options),
    connect: () => bed.connect(),
    run: (ms) => bed.clock.run(ms),
    compute: (ms) => {
      bed.slowDown(ms);
      bed.server.clock.monotonicMs();
      bed.slowDown(0);
    },
    end: async () => {
      assert.deepEqual(bed.logged("error"), []);
      await bed.stop();
    },
  };
}

async function member(
  pick: (ensemble: Ensemble) => Member | undefined,
  options: EnsembleOptions = {},
): Promise<MemberTarget> {
  const ensemble = await Ensemble.start({ ...options, settings: { tickTime: 1000, ...options.settings } });
  return targetOf(ensemble, pick(ensemble) as Member);
}

function targetOf(ensemble: Ensemble, picked: Member): MemberTarget {
  return {
    ensemble,
    member: picked,
    tree: () => picked.tree,
    client: (connectOptions) => ensemble.client(picked, connectOptions),
    connect: () => ensemble.connect(picked),
    run: (ms) => ensemble.run(ms),
    compute: (ms) => {
      picked.slowDown(ms);
      picked.peer.server.clock.monotonicMs();
      picked.slowDown(0);
    },
    end: async () => {
      await ensemble.assertConverged();
      await ensemble.end();
    },
  };
}

async function until(target: Target, condition: () => boolean): Promise<void> {
  for (let steps = 0; !condition(); steps++) {
    assert.ok(steps < 1000, `timed out waiting for ${condition}`);
    await target.run(STEP_MS);
  }
}

/** Returns a client that has created /p, and `ephemerals` ephemeral children of it. */
async function writerOf(target: Target, ephemerals = 0, options = { timeOut: 20_000 }): Promise<RawClient> {
  const client = await target.client(options);
  client.sendBatch(create("/p"), ...paths("e", ephemerals).map((path) => create(path, { mode: CreateMode.EPHEMERAL })));
  await until(target, () => client.replies.length === ephemerals + 1);
  return client;
}

async function childCount(target: Target, client: RawClient, xid = client.send(getChildren("/p"))): Promise<number> {
  await until(target, () => client.replyTo(xid) !== undefined);
  return new Reader(client.replyTo(xid)?.body as Uint8Array).int();
}

const OBSERVER_MASTERS = { observers: 1, settings: { observerMasterPort: 2191 } };
const observerMasterOf = ({ followers }: Ensemble) =>
  followers.find(({ peer }) => peer.status().stats.snapshotsSent + peer.status().stats.diffsSent > 0);
const TARGETS: Record<string, () => Promise<Target>> = {
  "a standalone server": () => standalone(),
  "the leader": () => member(({ leader }) => leader),
  "a follower": () => member(({ followers }) => followers[0]),
  "an observer master": () => member(observerMasterOf, OBSERVER_MASTERS),
  "an observer": () => member((ensemble) => ensemble.member(4), OBSERVER_MASTERS),
};

const TRANSACTIONS = [
  { name: "a close", prefix: "e", ephemerals: NODES, request: closeSession, childrenAfter: 0 },
  { name: "a multi", prefix: "n", ephemerals: 0, request: createAll("n"), childrenAfter: NODES },
];

/** Returns a client that watches these znodes. Each of its watch events costs the server `msPerNode`. */
async function slowWatcher(
  target: Target,
  prefix: string,
  { timeOut = BYSTANDER_TIMEOUT_MS, msPerNode = MS_PER_NODE } = {},
): Promise<RawClient> {
  const client = await target.client({ timeOut });
  client.sendBatch(...paths(prefix).map((path) => exists(path, true)));
  await until(target, () => client.replies.length === NODES);
  target.tree().watches.onWatched = () => target.compute(msPerNode);
  return client;
}

/** Asserts that the client keeps its connection for ten seconds, and can then write in the epoch in which it connected. */
async function assertSurvives(target: Target, bystander: RawClient, childrenAfter: number): Promise<void> {
  const epoch = zxidEpoch(bystander.replies[0]?.zxid ?? -1);
  // The bystander's next ping is late, because the server has only just started to read again.
  for (let second = 0; second < 10; second++) {
    await target.run(1000);
    bystander.send(ping);
  }
  assert.equal(await childCount(target, bystander), childrenAfter);
  const created = bystander.send(create("/after"));
  await until(target, () => bystander.replyTo(created) !== undefined);
  assert.equal(zxidEpoch(bystander.replyTo(created)?.zxid ?? -1), epoch);
}

for (const [targetName, start] of Object.entries(TARGETS)) {
  for (const { name, prefix, ephemerals, request, childrenAfter } of TRANSACTIONS) {
    test(`${name} that blocks ${targetName} expires no bystander and causes no election`, async () => {
      const target = await start();
      const writer = await writerOf(target, ephemerals);
      const bystander = await slowWatcher(target, prefix);
      const xid = writer.send(request);
      await until(target, () => writer.replyTo(xid) !== undefined);
      await assertSurvives(target, bystander, childrenAfter);
      await target.end();
    });
  }

  test(`an expiry that blocks ${targetName} expires no bystander and causes no election`, async () => {
    const target = await start();
    await writerOf(target, NODES, { timeOut: BYSTANDER_TIMEOUT_MS });
    await assertSurvives(target, await slowWatcher(target, "e"), 0);
    await target.end();
  });

  test(`${targetName} shows a resumed session the multi that was in flight when it disconnected`, async () => {
    const target = await start();
    const writer = await writerOf(target);
    const resumed = await target.connect();
    writer.send(createAll("n"));
    resumed.sendConnectRequest({ ...writer.session, timeOut: 20_000 });
    assert.equal(await childCount(target, resumed), NODES);
    await target.end();
  });

  test(`${targetName} keeps the order of large multis that wait behind a sync`, async () => {
    const target = await start();
    const writer = await writerOf(target);
    writer.sendBatch(create("/q"), sync("/"), createAll("a"), createAll("b"), create("/p/b0/child"));
    assert.equal(await childCount(target, writer), 2 * NODES);
    assert.ok(writer.replies.every(({ err }) => err === 0));
    await target.end();
  });
}

for (const { name, prefix, ephemerals, request, childrenAfter } of TRANSACTIONS) {
  for (const role of ["leader", "follower", "observer"]) {
    test(`${name} that blocks all members expires no bystander of the ${role} and causes no election`, async () => {
      const target = await member(({ up }) => up.find((candidate) => candidate.role === role), OBSERVER_MASTERS);
      const writer = await writerOf(target, ephemerals);
      const bystander = await slowWatcher(target, prefix);
      for (const other of target.ensemble.up) {
        if (other !== target.member) await slowWatcher(targetOf(target.ensemble, other), prefix);
      }
      const xid = writer.send(request);
      await until(target, () => writer.replyTo(xid) !== undefined);
      await assertSurvives(target, bystander, childrenAfter);
      await target.end();
    });
  }
}

test("a server that stops while a close is in flight completes it and replies", async () => {
  const target = await standalone();
  const writer = await writerOf(target, NODES);
  const xid = writer.send(closeSession);
  await target.run(0);
  await target.end();
  assert.equal(writer.replyTo(xid)?.err, 0);
});

test("a leader that transfers leadership while a multi is in flight replies once that is committed", async () => {
  let latencyMs = 0;
  const target = await member(({ leader }) => leader, { latencyMs: () => latencyMs });
  const writer = await writerOf(target);
  latencyMs = 10;
  const xid = writer.send(createAll("n"));
  await target.run(15);
  assert.equal(target.member.peer.server.committer.length, 1);
  await target.member.stop({ transferLeadership: true });
  await target.ensemble.waitUntilServing();
  assert.equal(writer.replyTo(xid)?.err, 0);
  await target.ensemble.end();
});

test("an observer master applies its queued multis before it sends a snapshot, and does not ping in between", async () => {
  // Packets arrive in rounds, so that the observer's ACKEPOCH arrives in the same turn as commits.
  let latencyMs = () => 0;
  const settings = { ...OBSERVER_MASTERS.settings, "observerMaster.sizeLimit": 0, snapshotSizeFactor: -1 };
  const target = await member(({ leader }) => leader, { observers: 1, settings, latencyMs: () => latencyMs() });
  const { ensemble } = target;
  const observer = ensemble.member(4);
  await observer.kill();
  observer.wipe();
  // More transactions than the committed log holds, so that the observer needs a snapshot.
  const writer = await writerOf(target, 600);
  const snapshotsSent = () => ensemble.followers.reduce((sum, { peer }) => sum + peer.status().stats.snapshotsSent, 0);
  const before = snapshotsSent();
  latencyMs = () => 200 - (ensemble.clock.monotonicMs() % 200);
  await observer.start();
  for (let round = 0; observer.role === null; round++) {
    assert.ok(round < 100, "the observer serves");
    writer.send(createAll(`n${round}-`));
    await target.run(200);
  }
  latencyMs = () => 0;
  await target.run(1000);
  assert.equal(snapshotsSent() - before, 1);
  await target.end();
});

/** Starts an ensemble, and calls `onSend` whenever the picked member writes to a connection to another member. */
async function observedMember(
  pick: (ensemble: Ensemble) => Member | undefined,
  onSend: (to: number) => void,
  options: EnsembleOptions = {},
) {
  let target: MemberTarget | undefined;
  const latencyMs = (from: string, to: string): number => {
    const receiver = target?.ensemble.members.find(({ host }) => host === to);
    if (from === target?.member.host && receiver !== undefined) onSend(receiver.id);
    return 0;
  };
  target = await member(pick, { ...options, latencyMs });
  return target;
}

const HEARTBEAT_SENDERS = [
  { role: "the leader", pick: ({ leader }: Ensemble) => leader, receivers: 2 },
  { role: "a follower", pick: ({ followers }: Ensemble) => followers[0], receivers: 1 },
  { role: "an observer master", pick: observerMasterOf, receivers: 2, options: OBSERVER_MASTERS },
];

for (const { name, prefix, ephemerals, request } of TRANSACTIONS) {
  for (const { role, pick, receivers, options } of HEARTBEAT_SENDERS) {
    test(`${role} sends heartbeats throughout the step that applies ${name}`, async () => {
      let onSend = (_to: number): void => {};
      const target = await observedMember(pick, (to) => onSend(to), options);
      const writer = await writerOf(target, ephemerals);
      await slowWatcher(target, prefix);
      const { nodes } = target.tree();
      const sizeBefore = nodes.size;
      const heartbeats = new Map<number, number>();
      onSend = (to) => {
        const changed = Math.abs(nodes.size - sizeBefore);
        if (changed > 0 && changed < NODES) heartbeats.set(to, (heartbeats.get(to) ?? 0) + 1);
      };
      const xid = writer.send(request);
      await until(target, () => writer.replyTo(xid) !== undefined);
      assert.deepEqual([...heartbeats.values()], Array(receivers).fill(NODES - 1));
      await target.end();
    });
  }

  test(`the leader sends heartbeats while it prepares ${name}`, async () => {
    let onSend = (_to: number): void => {};
    const target = await observedMember(
      ({ leader }) => leader,
      (to) => onSend(to),
    );
    const writer = await writerOf(target, ephemerals);
    await target.run(1000);
    const { stats } = target.member.peer.status();
    const before = { submitted: stats.pipeline.writesSubmitted, proposals: stats.proposals };
    const receivers = new Set<number>();
    onSend = (to) => {
      if (stats.pipeline.writesSubmitted > before.submitted && stats.proposals === before.proposals) receivers.add(to);
    };
    const xid = writer.send(request);
    await until(target, () => writer.replyTo(xid) !== undefined);
    assert.equal(receivers.size, 2);
    await target.end();
  });
}

/** Returns a client, and a read for which the member checks twenty ACLs. Each check takes `msPerNode`. */
async function slowReader(target: MemberTarget, msPerNode: number): Promise<{ client: RawClient; read(): void }> {
  const client = await writerOf(target, NODES);
  const { acls } = target.tree();
  client.sendBatch(...paths("e").map((path) => setACL(path, READ_ACL_UNSAFE)));
  await until(target, () => client.replies.length === 2 * NODES + 1);
  await target.run(1000);
  const get = acls.get.bind(acls);
  acls.get = (id) => {
    target.compute(msPerNode);
    return get(id);
  };
  const request = multi(...paths("e").map((path) => ({ type: OpCode.getData, path, watch: false })));
  return { client, read: () => client.send({ ...request, type: OpCode.multiRead }) };
}

for (const { role, pick, receivers, options } of HEARTBEAT_SENDERS) {
  for (const [msPerNode, length] of [
    [MS_PER_NODE, "long"],
    [1, "short"],
  ] as const) {
    test(`${role} sends ${length === "long" ? "" : "no "}heartbeats during a ${length} read`, async () => {
      let onSend = (_to: number): void => {};
      const target = await observedMember(pick, (to) => onSend(to), options);
      const { client, read } = await slowReader(target, msPerNode);
      const { stats } = target.member.peer.status();
      const before = { received: stats.received, sent: stats.sent };
      const heartbeats = new Map<number, number>();
      onSend = (to) => {
        if (stats.received > before.received && stats.sent === before.sent)
          heartbeats.set(to, (heartbeats.get(to) ?? 0) + 1);
      };
      read();
      await until(target, () => client.replies.length === 2 * NODES + 2);
      assert.deepEqual([...heartbeats.values()], length === "long" ? Array(receivers).fill(NODES / 2 - 1) : []);
      await target.end();
    });
  }
}

for (const { role, pick } of HEARTBEAT_SENDERS.slice(0, 2)) {
  test(`long reads do not keep ${role} serving when it is partitioned`, async () => {
    const target = await member(pick);
    const { read } = await slowReader(target, 20);
    target.ensemble.isolate(target.member);
    for (let reads = 0; target.member.role !== null; reads++) {
      assert.ok(reads < 12, "the member stops serving after syncLimit");
      read();
      await target.run(500);
    }
    await target.ensemble.end();
  });
}

/** With port unification, the members allow for TLS although their connections are plain. */
const MAY_USE_TLS = { portUnification: true, "ssl.quorum.keyStore.location": "/unused.pem" };

/**
 * Blocks all members with a multi for a second. As with TLS, each member's first heartbeats leave, and its later writes to
 * other members are delayed for `delayMs`. syncLimit is 5 seconds, and initLimit is 10.
 */
async function blockWithDelayedWrites(
  delayMs: number,
  settings: Settings,
  { observers = 0, blocksOnlyLeader = false } = {},
): Promise<Ensemble> {
  let latencyMs = (_from: string, _to: string): number => 0;
  const target = await member(({ leader }) => leader, {
    settings,
    observers,
    latencyMs: (from, to) => latencyMs(from, to),
  });
  const { ensemble } = target;
  const writer = await writerOf(target);
  const blockedMembers = blocksOnlyLeader ? [target.member] : ensemble.up;
  for (const blocked of blockedMembers)
    await slowWatcher(targetOf(ensemble, blocked), "n", { timeOut: 20_000, msPerNode: 50 });
  // The short timeout applies from the first heartbeat on.
  await ensemble.run(600);
  const sizeBefore = target.tree().nodes.size;
  const releaseMs = ensemble.clock.monotonicMs() + delayMs;
  const memberAt = (host: string) => ensemble.up.find((candidate) => candidate.host === host);
  latencyMs = (from, to) => {
    const sender = blockedMembers.find(({ host }) => host === from);
    const isDelayed = memberAt(to) !== undefined && (sender?.tree.nodes.size ?? 0) > sizeBefore + NODES / 2;
    return isDelayed ? Math.max(0, releaseMs - ensemble.clock.monotonicMs()) : 0;
  };
  writer.send(createAll("n"));
  return ensemble;
}

// No announcement excuses a silence of syncLimit, because the members go on serving their clients.
for (const { description, settings, blocksOnlyLeader = false, toleratedMs, fatalMs } of [
  {
    description: "fastFailover and TLS",
    settings: { fastFailover: true, ...MAY_USE_TLS },
    toleratedMs: 4000,
    fatalMs: 6000,
  },
  {
    description: "fastFailover",
    settings: { fastFailover: true },
    // Followers that cannot reach each other cannot agree that the leader is silent.
    blocksOnlyLeader: true,
    toleratedMs: 1000,
    fatalMs: 4000,
  },
  { description: "TLS", settings: MAY_USE_TLS, toleratedMs: 3000, fatalMs: 6000 },
]) {
  for (const delayMs of [toleratedMs, fatalMs]) {
    const causesElection = delayMs === fatalMs;
    test(`with ${description}, heartbeats that are delayed for ${delayMs} ms cause ${causesElection ? "an" : "no"} election`, async () => {
      const ensemble = await blockWithDelayedWrites(delayMs, settings, { blocksOnlyLeader });
      await ensemble.run(delayMs + 1000);
      const warnings = ensemble.members.flatMap((blocked) => blocked.logged("warn"));
      assert.equal(warnings.includes("looking for a leader again"), causesElection);
      await ensemble.end();
    });
  }
}

for (const [master, settings] of [
  ["the leader", {}],
  ["an observer master", OBSERVER_MASTERS.settings],
] as const) {
  test(`no learner leaves during a long step of the leader, with an observer of ${master}`, async () => {
    const allSettings = { fastFailover: true, ...MAY_USE_TLS, ...settings };
    const ensemble = await blockWithDelayedWrites(4000, allSettings, { observers: 1, blocksOnlyLeader: true });
    await ensemble.run(6000);
    const warnings = [...ensemble.followers, ensemble.member(4)].flatMap((learner) => learner.logged("warn"));
    assert.doesNotMatch(warnings.join("\n"), /looking for a leader again/);
    await ensemble.end();
  });
}

test("short steps do not prolong the announcement of a long one", async () => {
  const ensemble = await blockWithDelayedWrites(0, { fastFailover: true, ...MAY_USE_TLS });
  const { leader, followers } = ensemble;
  const writer = await ensemble.client(leader);
  for (let round = 0; round < 10; round++) {
    writer.send(createAll(`short${round}-`));
    await ensemble.run(50);
  }
  ensemble.isolate(leader);
  await ensemble.until("a follower leads", () => followers.some(({ role }) => role === "leader"), 3000);
  await ensemble.end();
});
