// Tests an upgrade from the previous release of Vivarium and back, and a migration to Apache and back, both under load.
// No member may be rejected, and the ensemble must end with one confirmed cluster ID.

import assert from "node:assert/strict";
import * as currentClient from "@vivarium/client";
import { until } from "@vivarium/test-support/processes";
import { sleep } from "../lib/src/net.ts";
import { checkCreatedNodes } from "./created-nodes.mjs";
import { DEFAULT_LOADS } from "./load.mjs";
import { PREVIOUS_RELEASE, previousCheckout, previousClientUrl } from "./previous-release.mjs";
import { EnsembleScenario } from "./scenario.mjs";
import { Watcher } from "./watcher.mjs";
import { WriterProcess } from "./writers.mjs";

/** Waits until all members show the same confirmed ID, and returns it. */
function confirmedId({ ensemble }) {
  return until("one confirmed cluster ID", async () => {
    const answers = await Promise.all(ensemble.members.map((member) => member.fourLetterWord("mntr")));
    const ids = answers.map((text) => /^zk_cluster_id\t(\w+)\nzk_cluster_id_state\tconfirmed$/m.exec(text)?.[1]);
    return new Set(ids).size === 1 && ids[0];
  });
}

/**
 * Restarts the members one at a time, the leader last or first. `prepare` runs while a member is stopped.
 * @param {EnsembleScenario} scenario
 * @param {{to: string, kind?: "apache" | "vivarium", leaderFirst?: boolean,
 *   prepare?: (member: {sid: number}) => void}} options
 */
async function rollingRestart(scenario, { to, kind, leaderFirst = false, prepare = () => {} }) {
  const leader = await scenario.ensemble.leader();
  const followers = scenario.ensemble.members.filter((member) => member !== leader);
  for (const member of leaderFirst ? [leader, ...followers] : [...followers, leader]) {
    await scenario.step(`server ${member.sid} is restarted as ${to}`, async () => {
      await member.stop();
      prepare(member);
      await scenario.start(member, { kind });
    });
  }
}

/** Counts the members that report the version of the previous release. */
async function countOldMembers({ ensemble }) {
  const answers = await Promise.all(ensemble.members.map((member) => member.fourLetterWord("srvr")));
  return answers.filter((text) => text.includes(`vivarium-${PREVIOUS_RELEASE.version}`)).length;
}

const PIPELINED_CALLS = 16;
/** Keeps the list of a folder's children far below `jute.maxbuffer`. */
const BATCHES_PER_FOLDER = 100;

/**
 * Runs `action` while a client of each library pipelines sequential creates. Then checks the outcome of every call.
 * @param {EnsembleScenario} scenario
 * @param {{t: import("node:test").TestContext, zk: currentClient.ZooKeeper}} options `zk` creates and lists the folders
 * @param {() => Promise<void>} action
 */
async function withPipelinedCreates(scenario, { t, zk }, action) {
  const processes = await WriterProcess.startAll(t);
  const writers = await Promise.all(processes.map((each) => each.open(scenario.ensemble.connectString)));
  const folders = [];
  let isOver = false;
  /** @param {import("./writers.mjs").Writer} writer */
  async function write(writer) {
    while (!isOver) {
      const folder = `/pipelined-${folders.length}`;
      folders.push(folder);
      await zk.ensurePath(folder);
      for (let batch = 0; batch < BATCHES_PER_FOLDER && !isOver; batch++)
        await Promise.all([writer.create(folder, PIPELINED_CALLS), sleep(20)]);
    }
  }
  const actionDone = action().finally(() => {
    isOver = true;
  });
  // The action must have ended before a writer's failure stops the servers.
  await Promise.all([actionDone, ...writers.map(write)]).finally(() => actionDone);

  const paths = [];
  for (const folder of folders)
    for (const name of (await zk.getChildren(folder, { linearizable: true })).children) paths.push(`${folder}/${name}`);
  const calls = writers.map((writer) => writer.calls);
  const problems = Object.values(checkCreatedNodes(calls, paths)).flat();
  await scenario.check("no pipelined create is lost, duplicated or reordered", problems);
  const failed = calls.flat().filter(({ isAcknowledged }) => !isAcknowledged);
  t.diagnostic(`${calls.flat().length} pipelined creates, of which ${failed.length} ended with a connection loss`);
}

export const rollingUpgrade = {
  title: `rolling upgrade from commit ${PREVIOUS_RELEASE.commit}, and back`,
  async run(options) {
    const checkout = previousCheckout();
    /** @type {(typeof currentClient)[]} */
    const libraries = [await import(previousClientUrl()), currentClient];
    const oldVersionIds = new Set([1, 2, 3]);
    const vivarium = (sid) => (oldVersionIds.has(sid) ? { checkout } : {});
    const scenario = new EnsembleScenario({ kinds: ["vivarium", "vivarium", "vivarium"], vivarium, ...options });
    /** @type {Watcher[]} */
    const watchers = [];
    let rounds = 0;

    async function changeVersion({ to, isOld = false, leaderFirst = false }) {
      rounds++;
      const triggers = await Promise.all(watchers.map((watcher, at) => watcher.watchOnce(`/watched-${rounds}-${at}`)));
      const prepare = ({ sid }) => (isOld ? oldVersionIds.add(sid) : oldVersionIds.delete(sid));
      await rollingRestart(scenario, { to, kind: "vivarium", leaderFirst, prepare });
      await scenario.step(`all members run ${to}, and the earlier watches fire`, async () => {
        assert.equal(await countOldMembers(scenario), oldVersionIds.size);
        await Promise.all(triggers.map((trigger) => trigger()));
      });
    }

    return scenario.run(async () => {
      await scenario.begin([1, 2, 3], [...DEFAULT_LOADS, "previous-vivarium"]);
      assert.equal(await countOldMembers(scenario), 3);
      await using sessions = new AsyncDisposableStack();
      const open = async ({ connect } = currentClient) =>
        sessions.use(await connect(scenario.ensemble.connectString, { sessionTimeoutMs: 40_000, renewSession: false }));
      for (const library of libraries) watchers.push(await Watcher.start(await open(library), "/load/vivarium"));
      await withPipelinedCreates(scenario, { t: options.t, zk: await open() }, async () => {
        await changeVersion({ to: "the new version" });
        await scenario.step("the ensemble has one ID", () => confirmedId(scenario));
        await changeVersion({ to: "the old version", isOld: true });
        await changeVersion({ to: "the new version again", leaderFirst: true });
        await scenario.step("the ensemble has one ID again", () => confirmedId(scenario));
      });
      await scenario.check(
        "the watches miss no event without reporting a gap",
        watchers.flatMap(({ problems }) => problems),
      );
      const [before, now] = watchers.map(({ creates, gaps }) => `${creates} creates and ${gaps} gaps`);
      options.t.diagnostic(`the old client's watch reported ${before}, and the new client's ${now}`);
    });
  },
};

export const roundTrip = {
  title: "cluster ID: Vivarium, Apache, and Vivarium again",
  async run(options) {
    const config = { "session.generateSecret": false };
    const scenario = new EnsembleScenario({ kinds: ["vivarium", "vivarium", "vivarium"], config, ...options });
    return scenario.run(async () => {
      await scenario.begin([1, 2, 3]);
      const before = await confirmedId(scenario);
      await rollingRestart(scenario, { to: "Apache", kind: "apache" });
      await scenario.step("an Apache member is wiped", async () =>
        scenario.wipeAndRestart(await scenario.follower("apache")),
      );
      await rollingRestart(scenario, { to: "Vivarium", kind: "vivarium" });
      const after = await confirmedId(scenario);
      await scenario.check(
        "the cluster ID is unchanged",
        after === before ? [] : [`it was ${before}, and is ${after}`],
      );
    });
  },
};
