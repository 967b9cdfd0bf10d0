/** What each setting of a failure detector does to whole servers and clients, in simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClientOptions, ZooKeeper } from "@vivarium/client";
import { DETECTOR_KINDS } from "@vivarium/core/failure-detector";
import { CLIENT_PORT, clientAddress } from "../ensemble/zoo-cfg.ts";
import { runSeed } from "../run-seed.ts";
import { Stage } from "../scenarios/stage.ts";
import { replayCommand, story } from "../story.ts";
import { Machine } from "../world/machine.ts";

/** Servers ping each other every 100 ms, and syncLimit is a second. */
async function warmStage(setting: string): Promise<Stage> {
  const stage = await Stage.open({ rules: {}, config: () => ["tickTime=200", "maxSessionTimeout=12000", setting] });
  await stage.pass(2000);
  return stage;
}

async function happensWithin(stage: Stage, [fromMs, toMs]: readonly [number, number], isSo: () => boolean) {
  const startMs = stage.world.loop.nowMs;
  await stage.until("it happens", isSo, toMs);
  const tookMs = stage.world.loop.nowMs - startMs;
  assert.ok(tookMs >= fromMs, `it happened after ${tookMs} ms already`);
}

/** A client of a follower with a timeout of 9 s, which is cut off from it right after an answer. */
async function cutOffClient(stage: Stage, options: ClientOptions = {}, pauseMs = 0) {
  const [server] = stage.three;
  const machine = new Machine(stage.world, { name: "c1", address: clientAddress(1), clockRate: 1 });
  machine.boot();
  const ports = { clock: machine.clock, network: machine.network, random: stage.world.stream("programs") };
  const zk = new ZooKeeper(`${server.machine.address}:${CLIENT_PORT}`, {
    sessionTimeoutMs: 9000,
    ...ports,
    ...options,
  });
  const { network } = stage.world;
  await stage.answer(zk.exists("/"));
  network.cut(machine, server.machine);
  await stage.pass(pauseMs);
  network.heal(machine, server.machine);
  await stage.pass(4000);
  await stage.answer(zk.exists("/"));
  network.cut(machine, server.machine);
  const { id } = zk.session;
  return {
    zk,
    heal: () => network.heal(machine, server.machine),
    isClosed: () => server.running.server.connectionOf(id) === undefined,
    isExpired: () => stage.leader.running.server.sessions.get(id) === undefined,
  };
}

for (const [setting, within] of [
  ...DETECTOR_KINDS.map((kind) => [`leader=${kind}`, [40, 170]] as const),
  ["leader=phi marginMs=5000", [890, 1010]],
  ["leader=phi warmUp=1000", [890, 1010]],
  ["learners=phi", [40, 210]],
  ["learners=phi marginMs=5000", [890, 1110]],
] as const) {
  test(`${setting}: silence is noticed after ${within.join(" to ")} ms`, async () => {
    const stage = await warmStage(`failureDetector.${setting}`);
    const [follower, , leader] = stage.three;
    stage.cut(follower, leader);
    await happensWithin(
      stage,
      within,
      () => stage.said(setting.startsWith("leader") ? follower : leader, "is silent") > 0,
    );
  });
}

for (const { marginMs, asks, within } of [
  { marginMs: 300, asks: true, within: [300, 350] },
  { marginMs: 300, asks: false, within: [3290, 3350] },
  { marginMs: 60_000, asks: true, within: [5990, 6010] },
] as const) {
  test(`a client with a margin of ${marginMs} ms that ${asks ? "asks" : "is idle"} leaves after ${within[0]} ms`, async () => {
    const stage = await warmStage("");
    const { zk } = await cutOffClient(stage, { failureDetector: { kind: "phi", marginMs, warmUp: 1 } });
    if (asks) zk.exists("/").catch(() => undefined);
    await happensWithin(stage, within, () => zk.state === "suspended");
  });
}

test("a client that has got one of two answers goes on waiting for the other with suspicion", async () => {
  const stage = await warmStage("");
  const { zk, heal } = await cutOffClient(stage, { failureDetector: { kind: "phi", marginMs: 300, warmUp: 1 } });
  const [follower, , leader] = stage.three;
  heal();
  stage.cut(follower, leader);
  const read = zk.exists("/");
  zk.create("/unanswered").catch(() => undefined);
  await stage.answer(read);
  await happensWithin(stage, [290, 350], () => zk.state === "suspended");
});

test("a suspected client loses its connection early, and its session only in time", async () => {
  const stage = await warmStage("failureDetector.connections=phi marginMs=300 warmUp=1");
  const { isClosed, isExpired } = await cutOffClient(stage);
  const cutMs = stage.world.loop.nowMs;
  await happensWithin(stage, [3290, 4500], isClosed);
  await stage.until("the session expires", isExpired);
  assert.ok(stage.world.loop.nowMs - cutMs >= 9000);
});

for (const { what, marginMs, pauseMs, within } of [
  { what: "never less than its timeout", marginMs: 5000, pauseMs: 0, within: [9000, 9400] },
  { what: "more when its client has paused before", marginMs: 5000, pauseMs: 5500, within: [10_300, 11_500] },
  { what: "never more than maxSessionTimeout", marginMs: 60_000, pauseMs: 0, within: [12_000, 12_400] },
] as const) {
  test(`a session gets ${what}`, async () => {
    const stage = await warmStage(`failureDetector.sessions=histogram marginMs=${marginMs} warmUp=1`);
    await happensWithin(stage, within, (await cutOffClient(stage, {}, pauseMs)).isExpired);
  });
}

test("a client refuses a detector that there is not", () => {
  const options = { failureDetector: "phi" } as unknown as ClientOptions;
  assert.throws(() => new ZooKeeper("localhost", options), /such as { kind: "phi" }: write one of the kinds/);
});

test("detectors that are drawn come to suspect somebody, and break no promise", async () => {
  for (let seed = 1; seed < 30; seed++) {
    const report = await runSeed({ seed, servers: 3, worlds: "short", detectors: "random" });
    assert.equal(report.violation, null, story(report));
    assert.match(replayCommand(report), /--detectors random/);
    if (report.trace.some(({ what }) => what.includes("suspects"))) return;
  }
  assert.fail("nobody was ever suspected");
});
