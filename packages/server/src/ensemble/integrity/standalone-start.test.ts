/** Tests which directories of former members start as a standalone server, or as the only voter of a static membership. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { reconfig } from "@vivarium/test-support";
import { restoreDirectory } from "../../backup/index.ts";
import { recoverMember } from "../../startup/recover-member.ts";
import {
  assertServes,
  dataFiles,
  ensembleWithData,
  PATHS,
  remove,
  VERSION_2,
  write,
} from "../testing/damaged-files.ts";
import type { Ensemble, EnsembleOptions } from "../testing/ensemble.ts";
import { ELECTION_PORT, hostOf, type Member, QUORUM_PORT, type Settings } from "../testing/member.ts";
import { runStandalone, standaloneConfig } from "../testing/run-standalone.ts";

type Step = (member: Member, ensemble: Ensemble) => unknown;

interface Case {
  readonly name: string;
  readonly options?: EnsembleOptions;
  /** The member whose directory is started. Default: 1. */
  readonly id?: number;
  readonly whileRunning?: Step;
  readonly afterStop?: Step;
}

const DYNAMIC = { settings: { reconfigEnabled: true, standaloneEnabled: false, skipACL: "yes" } };
const addressOf = (id: number) => `${hostOf(id)}:${QUORUM_PORT}:${ELECTION_PORT}`;
const removeWatermark: Step = (member) => remove(member, /\.watermark$/);
const keepOnlyData = (member: Member) => remove(member, /^(?!log\.|snapshot\.)/);

async function reconfigure(ensemble: Ensemble, request: Parameters<typeof reconfig>[0]): Promise<void> {
  await (await ensemble.client(ensemble.leader)).outcome(reconfig(request));
  await ensemble.run(500);
}

const keepOnlyServer3: Step = (_, ensemble) => reconfigure(ensemble, { leavingServers: "1,2" });

async function stoppedMember({ options, id = 1, whileRunning, afterStop }: Case) {
  const ensemble = await ensembleWithData(options);
  const member = ensemble.member(id);
  await whileRunning?.(member, ensemble);
  for (const running of ensemble.up) await running.stop();
  await afterStop?.(member, ensemble);
  return { ensemble, member };
}

/** Starts twice, because the first start rewrites the files on which the decision depends. */
async function assertStarts(ensemble: Ensemble, member: Member): Promise<void> {
  for (let start = 0; start < 2; start++) {
    await runStandalone(ensemble, member, async (server) => {
      await ensemble.until("the server serves", () => server.status().server !== null);
      await assertServes(ensemble, member, PATHS);
    });
  }
}

const ownLine = (id: number): Settings => ({
  standaloneEnabled: false,
  initLimit: 10,
  syncLimit: 5,
  [`server.${id}`]: addressOf(id),
});

/** The configurations in which a server needs no other one to commit. */
const ALONE: Record<string, (id: number) => Settings> = { standalone: () => ({}), "with only its own line": ownLine };

const ALONE_WITH_MORE_LINES: typeof ALONE = {
  "with its own line and an observer": (id) => ({ ...ownLine(id), "server.9": `${addressOf(9)}:observer` }),
  "with its own line and weights": (id) => ({ ...ownLine(id), "group.1": "1:2:3", [`weight.${id}`]: 2 }),
  "with its own line and a version": (id) => ({ ...ownLine(id), version: "100000000" }),
};

async function assertRefusedUntilRecovered(testCase: Case, settings: (id: number) => Settings): Promise<void> {
  const { ensemble, member } = await stoppedMember(testCase);
  member.settings = { ...member.settings, ...settings(member.id) };
  const before = dataFiles(member);
  for (let start = 0; start < 2; start++) {
    await assert.rejects(assertStarts(ensemble, member), { name: "ConfigError", message: /vivarium recover/ });
    assert.deepEqual(dataFiles(member), before);
    member.disk.kill();
  }
  await ensemble.clock.runUntil(recoverMember({ ...(await member.toolOptions()), config: standaloneConfig(member) }));
  await assertStarts(ensemble, member);
}

const refused: readonly Case[] = [
  { name: "a follower" },
  { name: "a leader that lost power", id: 3, whileRunning: (member) => member.powerFailure() },
  { name: "a follower of an Apache leader", options: { hidesExtension: true } },
  { name: "a member with a dynamic configuration", options: DYNAMIC },
  { name: "the observer of a single voter", options: { ...DYNAMIC, servers: 1, observers: 1 }, id: 2 },
  { name: "a removed member", options: DYNAMIC, whileRunning: keepOnlyServer3 },
  {
    name: "a member without a watermark whose snapshot has the membership",
    options: { settings: { snapCount: 2, snapLogRatio: 0 } },
    afterStop: removeWatermark,
  },
  { name: "a member without epoch files", afterStop: (member) => remove(member, /Epoch$/) },
  {
    name: "a member that kept only its own server line",
    afterStop: (member) => Object.assign(member.settings, { "server.1": addressOf(1) }),
  },
  {
    name: "a member that was restarted without a quorum",
    options: { hidesExtension: true },
    async afterStop(member) {
      await member.start();
      await member.stop();
    },
  },
  {
    name: "a single voter that was joined by another",
    options: { ...DYNAMIC, servers: 1, joiners: 1 },
    async whileRunning(member, ensemble) {
      await ensemble.member(2).start();
      await ensemble.waitUntilServing();
      await reconfigure(ensemble, { joiningServers: `server.2=${addressOf(2)}:participant;2181` });
      await member.powerFailure();
    },
  },
  {
    name: "a member with a torn tail and files to purge",
    options: { settings: { snapCount: 2, snapLogRatio: 0 } },
    async whileRunning(member, ensemble) {
      for (const path of PATHS) await write(ensemble, [`${path}/child`]);
      await member.kill();
    },
    afterStop(member) {
      member.settings = { "autopurge.purgeInterval": 1 };
      const logs = [...dataFiles(member)].filter(([path]) => path.includes("/log."));
      const [path, content] = logs.sort().at(-1) ?? assert.fail();
      member.disk.setContent(path, Buffer.concat([content, Buffer.from("torn")]));
    },
  },
];

for (const [mode, settings] of Object.entries(ALONE)) {
  for (const testCase of refused) {
    test(`the directory of ${testCase.name} starts ${mode} only after recover`, () =>
      assertRefusedUntilRecovered(testCase, settings));
  }
}

for (const [mode, settings] of Object.entries(ALONE_WITH_MORE_LINES)) {
  test(`the directory of a member starts ${mode} only after recover`, () =>
    assertRefusedUntilRecovered({ name: "a member" }, settings));
}

test("the directory of a member without a watermark starts standalone only after recover", () =>
  assertRefusedUntilRecovered({ name: "a member", afterStop: removeWatermark }, () => ({})));

const shrunk = { options: DYNAMIC, id: 3, whileRunning: keepOnlyServer3 };

const accepted: readonly Case[] = [
  {
    name: "a single voter with an observer",
    options: { servers: 1, observers: 1, settings: { standaloneEnabled: false } },
  },
  { name: "an ensemble that was reconfigured to one", ...shrunk },
  { name: "an ensemble that was reconfigured to one and has no watermark", ...shrunk, afterStop: removeWatermark },
  { name: "a copy of the snapshots and logs", afterStop: keepOnlyData },
  {
    name: "a copy of the snapshots and of dataLogDir",
    afterStop: (member) => remove(member, /^(?!log\.|snapshot\.|vivarium\.watermark)/),
  },
  { name: "an Apache member", afterStop: (member) => remove(member, /^(?!log\.|snapshot\.|\w+Epoch)/) },
  {
    name: "a member that went back to an Apache ensemble",
    async afterStop(member) {
      for (const name of ["acceptedEpoch", "currentEpoch"]) await member.write(`${VERSION_2}/${name}`, "9");
    },
  },
  {
    name: "a member that went back to a standalone Apache server",
    async afterStop(member, ensemble) {
      const metadata = [...dataFiles(member)].filter(([path]) => !/\/(log|snapshot)\./.test(path));
      keepOnlyData(member);
      await assertStarts(ensemble, member);
      keepOnlyData(member);
      for (const [path, content] of metadata) member.disk.setContent(path, content);
    },
  },
  {
    name: "a restored member",
    async whileRunning(member, { clock }) {
      const { tree } = member;
      await member.stop();
      remove(member, /./);
      await clock.runUntil(restoreDirectory({ disk: member.disk, clock, dataDir: "/data", tree, lastEpoch: 1 }));
    },
  },
  {
    name: "a standalone server that was configured as a member but never joined",
    async afterStop(member, ensemble) {
      keepOnlyData(member);
      await assertStarts(ensemble, member);
      await member.start();
      await member.stop();
    },
  },
];

for (const [mode, settings] of Object.entries(ALONE)) {
  for (const testCase of accepted) {
    test(`the directory of ${testCase.name} starts ${mode}`, async () => {
      const { ensemble, member } = await stoppedMember(testCase);
      member.settings = settings(member.id);
      await assertStarts(ensemble, member);
    });
  }
}

test("an ensemble of one starts without its watermark", async () => {
  const options = { servers: 1, settings: { standaloneEnabled: false } };
  const { ensemble, member } = await stoppedMember({ name: "the only voter", options, afterStop: removeWatermark });
  member.settings = ownLine(1);
  await assertStarts(ensemble, member);
});

test("a recovered member starts without its watermark, although its snapshot has the old membership", async () => {
  const { ensemble, member } = await stoppedMember({ name: "a member" });
  await ensemble.clock.runUntil(recoverMember(await member.toolOptions()));
  member.settings = ownLine(1);
  await runStandalone(ensemble, member, () => ensemble.run(1000));
  removeWatermark(member, ensemble);
  await assertStarts(ensemble, member);
});

test("a directory that Apache has used alone starts again after a start without an election", async () => {
  const { ensemble, member } = await stoppedMember({ name: "a member" });
  for (const name of ["acceptedEpoch", "currentEpoch"]) await member.write(`${VERSION_2}/${name}`, "9");
  member.settings = ownLine(1);
  await runStandalone(ensemble, member, async () => {});
  await assertStarts(ensemble, member);
});

test("a server that started alone and has grown can reload its data", async () => {
  const ensemble = await ensembleWithData({ ...DYNAMIC, servers: 1, joiners: 1 });
  await ensemble.member(2).start();
  await ensemble.waitUntilServing();
  await reconfigure(ensemble, { joiningServers: `server.2=${addressOf(2)}:participant;2181` });
  await ensemble.clock.runUntil(ensemble.member(1).peer.database.load());
  await ensemble.end();
});
