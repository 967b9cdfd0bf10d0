/** Large transactions in slices. The slices are tiny and slow here, so that 20 znodes take a second of virtual time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { Reader } from "@vivarium/core/jute";
import { CreateMode, OpCode, SpecialXid } from "@vivarium/core/protocol";
import {
  closeSession,
  create,
  createBody,
  getChildren,
  multi,
  ping,
  type RawClient,
  type Request,
  setData,
  sync,
} from "@vivarium/test-support";
import { TestBed } from "../service/testing/test-bed.ts";
import type { DataTree } from "../tree/index.ts";
import { Ensemble, type EnsembleOptions } from "./testing/ensemble.ts";
import type { Member, Settings } from "./testing/member.ts";

const NODES = 20;
const PAUSE_MS = 100;
const SLICES = { txnSliceCount: 2, txnSlicePauseMs: PAUSE_MS };
setInternalSizes(SLICES);

const paths = (prefix: string, count = NODES) => Array.from({ length: count }, (_, index) => `/p/${prefix}${index}`);
const createAll = (prefix: string, count = NODES): Request =>
  multi(...paths(prefix, count).map((path) => ({ type: OpCode.create, ...createBody(path) })));

/** One server of either kind. */
interface Target {
  tree(): DataTree;
  client(options?: { timeOut?: number }): Promise<RawClient>;
  connect(): Promise<RawClient>;
  run(ms: number): Promise<void>;
  end(): Promise<void>;
}

async function standalone(settings: Settings = {}): Promise<Target & { bed: TestBed }> {
  const bed = await TestBed.start(settings, { readsFiles: true });
  return {
    bed,
    tree: () => bed.server.tree,
    client: (options) => bed.client(options),
    connect: () => bed.connect(),
    run: (ms) => bed.clock.run(ms),
    end: async () => {
      assert.deepEqual(bed.logged("error"), []);
      await bed.stop();
    },
  };
}

async function member(
  pick: (ensemble: Ensemble) => Member | undefined,
  options: EnsembleOptions = {},
): Promise<Target & { ensemble: Ensemble; member: Member }> {
  const ensemble = await Ensemble.start({ ...options, settings: { tickTime: 1000, ...options.settings } });
  const picked = pick(ensemble) as Member;
  return {
    ensemble,
    member: picked,
    tree: () => picked.tree,
    client: (connectOptions) => ensemble.client(picked, connectOptions),
    connect: () => ensemble.connect(picked),
    run: (ms) => ensemble.run(ms),
    end: async () => {
      await ensemble.assertConverged();
      await ensemble.end();
    },
  };
}

async function until(target: Target, condition: () => boolean): Promise<void> {
  for (let steps = 0; !condition(); steps++) {
    assert.ok(steps < 1000, `timed out waiting for ${condition}`);
    await target.run(PAUSE_MS / 2);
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
const TARGETS: Record<string, () => Promise<Target>> = {
  "a standalone server": () => standalone(),
  "the leader": () => member(({ leader }) => leader),
  "a follower": () => member(({ followers }) => followers[0]),
  "an observer": () => member((ensemble) => ensemble.member(4), OBSERVER_MASTERS),
};

const TRANSACTIONS = [
  { name: "a close", ephemerals: NODES, request: closeSession, timeOut: 20_000, childrenAfter: 0 },
  { name: "an expiry", ephemerals: NODES, request: null, timeOut: 4000, childrenAfter: 0 },
  { name: "a multi", ephemerals: 0, request: createAll("n"), timeOut: 20_000, childrenAfter: NODES },
];

for (const [targetName, start] of Object.entries(TARGETS)) {
  for (const { name, ephemerals, request, timeOut, childrenAfter } of TRANSACTIONS) {
    test(`${targetName} answers pings and probes during ${name}, and reads only after it`, async () => {
      const target = await start();
      const [pinger, reader] = [await target.client({ timeOut: 20_000 }), await target.client({ timeOut: 20_000 })];
      const [ruok, mntr] = [await target.connect(), await target.connect()];
      const srvr = await target.connect();
      const writer = await writerOf(target, ephemerals, { timeOut });
      const tree = target.tree();
      const before = { zxid: tree.lastProcessedZxid, znodes: tree.nodes.size - ephemerals };
      if (request !== null) writer.send(request);
      await until(target, () => tree.isHalfApplied);

      pinger.send(ping);
      ruok.sendBytes("ruok");
      srvr.sendBytes("srvr");
      mntr.sendBytes("mntr");
      const readXid = reader.send(getChildren("/p"));
      reader.send(ping);
      await target.run(PAUSE_MS);
      assert.ok(tree.isHalfApplied);
      assert.equal(pinger.replyTo(SpecialXid.ping)?.zxid, before.zxid);
      assert.deepEqual([ruok.text, mntr.text, reader.replies], ["imok", "", []]);
      assert.match(srvr.text, new RegExp(`Node count: ${before.znodes + ephemerals}\n`));

      assert.equal(await childCount(target, reader, readXid), childrenAfter);
      assert.deepEqual(
        reader.replies.map(({ xid }) => xid),
        [readXid, SpecialXid.ping],
      );
      assert.match(mntr.text, new RegExp(`zk_znode_count\t${before.znodes + childrenAfter}\n`));
      await target.end();
    });
  }

  test(`${targetName} keeps a session alive whose request waits for longer than its timeout`, async () => {
    const target = await start();
    const writer = await writerOf(target);
    const reader = await target.client({ timeOut: 4000 });
    writer.send(createAll("n", 120));
    while (!target.tree().isHalfApplied) {
      reader.send(ping);
      await target.run(5 * PAUSE_MS);
    }
    assert.equal(await childCount(target, reader), 120);
    assert.equal(await childCount(target, reader), 120);
    await target.end();
  });

  test(`${targetName} answers a read between two of a series of large multis`, async () => {
    const target = await start();
    const writer = await writerOf(target);
    const reader = await target.client({ timeOut: 20_000 });
    writer.sendBatch(createAll("a"), createAll("b"), createAll("c"));
    await until(target, () => target.tree().isHalfApplied);
    assert.ok([NODES, 2 * NODES].includes(await childCount(target, reader)));
    assert.equal(await childCount(target, writer), 3 * NODES);
    await target.end();
  });

  test(`${targetName} shows a resumed session the multi that was being prepared when it disconnected`, async () => {
    const target = await start();
    const writer = await writerOf(target);
    const resumed = await target.connect();
    writer.send(createAll("n"));
    await target.run(2 * PAUSE_MS);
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

for (const method of ["", "gz", "snappy"]) {
  test(`a snapshot (compression "${method}") that starts during a multi is consistent with its digest`, async () => {
    const target = await standalone({ "snapshot.compression.method": method });
    const { bed } = target;
    (await writerOf(target)).send(createAll("n"));
    await until(target, () => target.tree().isHalfApplied);
    const snapshot = bed.running.status().takeSnapshot();
    await until(target, () => !target.tree().isHalfApplied);
    assert.notEqual(await bed.until(snapshot), null);
    const digest = target.tree().digest();
    await bed.stop();
    await bed.start();
    assert.equal(target.tree().digest(), digest);
    await target.end();
  });
}

test("a server that stops during a close completes it and replies", async () => {
  const target = await standalone();
  const writer = await writerOf(target, NODES);
  const xid = writer.send(closeSession);
  await until(target, () => target.tree().isHalfApplied);
  await target.end();
  assert.equal(writer.replyTo(xid)?.err, 0);
});

test("a multi succeeds although its session moves to the leader while it is being prepared", async () => {
  const target = await member(({ followers }) => followers[0]);
  const { ensemble } = target;
  const writer = await writerOf(target);
  const resumed = await ensemble.connect(ensemble.leader);
  const xid = writer.send(createAll("n"));
  await target.run(2 * PAUSE_MS);
  resumed.sendConnectRequest({ ...writer.session, timeOut: 20_000 });
  await until(target, () => writer.isClosed || writer.replyTo(xid) !== undefined);
  assert.equal(await childCount(target, resumed), NODES);
  await target.end();
});

test("a server that stops while it prepares a multi replies once that is committed", async () => {
  const target = await standalone();
  const writer = await writerOf(target);
  const xid = writer.send(createAll("n"));
  await target.run(2 * PAUSE_MS);
  await target.end();
  assert.equal(writer.replyTo(xid)?.err, 0);
});

test("a leader that transfers leadership while it prepares a multi replies once that is committed", async () => {
  const target = await member(({ leader }) => leader);
  const writer = await writerOf(target);
  const xid = writer.send(createAll("n"));
  await target.run(2 * PAUSE_MS);
  await target.member.stop({ transferLeadership: true });
  await target.ensemble.waitUntilServing();
  assert.equal(writer.replyTo(xid)?.err, 0);
  await target.ensemble.end();
});

test("a follower that loses its leader during a multi completes it", async () => {
  const target = await member(({ followers }) => followers[0]);
  const { ensemble } = target;
  (await writerOf(target)).sendBatch(createAll("a"), createAll("b"));
  await until(target, () => target.tree().isHalfApplied);
  await ensemble.leader.kill();
  await ensemble.waitUntilServing();
  assert.ok((await childCount(target, await target.client())) >= NODES);
  await target.end();
});

test("a follower applies the commits behind a multi at once when they exceed the write window", async (t) => {
  setInternalSizes({ ...SLICES, heavyWriteWindowBytes: 20_000 });
  t.after(() => setInternalSizes(SLICES));
  const target = await member(({ followers }) => followers[0]);
  const writer = await writerOf(target);
  const small = paths("s", 5).map((path) => create(path, { data: new Uint8Array(10_000) }));
  writer.sendBatch(createAll("n"), ...small);
  assert.equal(await childCount(target, writer), NODES + small.length);
  await target.end();
});

for (const [name, options, pick] of [
  ["the leader", { observers: 1 }, ({ leader }: Ensemble) => leader],
  ["an observer master", OBSERVER_MASTERS, ({ followers }: Ensemble) => followers[0]],
] as const) {
  test(`an empty observer gets a complete tree from ${name} during a close`, async () => {
    const settings = {
      ...("settings" in options && options.settings),
      "observerMaster.sizeLimit": 0,
      snapshotSizeFactor: -1,
    };
    const target = await member(pick, { ...options, settings });
    const observer = target.ensemble.member(4);
    await observer.kill();
    observer.wipe();
    const writer = await writerOf(target, 60);
    // More transactions than the committed log holds, so that the observer needs a snapshot.
    writer.sendBatch(...Array.from({ length: 500 }, () => setData("/p", "")), closeSession);
    const other = await target.connect();
    await until(target, () => target.tree().isHalfApplied);
    other.sendConnectRequest();
    await observer.start();
    await target.ensemble.waitUntilServing();
    assert.ok(target.ensemble.up.some(({ peer }) => peer.status().stats.snapshotsSent > 0));
    await target.end();
  });
}
