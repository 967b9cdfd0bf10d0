import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedCluster } from "../scenarios/simulated-cluster.ts";
import { checkAlarms } from "./check-alarms.ts";

const FOLDER = "/data/version-2";
const SET_ASIDE = { files: ["snapshot.0", "log.1", "snapshot.5"], from: "snapshot.5", to: "set-aside.snapshot.5" };

for (const { title, files, from, to, isAcceptingData, isAllowed } of [
  { title: "sets a snapshot aside for an older one", isAllowed: true },
  { title: "has ended, and a snapshot is set aside", isAcceptingData: false },
  { title: "gives a snapshot another name", to: "snapshot.6" },
  { title: "sets the oldest snapshot aside", from: "snapshot.0", to: "set-aside.snapshot.0" },
  { title: "sets a snapshot aside without a log", files: ["snapshot.0", "snapshot.5"] },
  { title: "sets a log aside", from: "log.1", to: "set-aside.log.1" },
].map((row) => ({ ...SET_ASIDE, isAcceptingData: true, isAllowed: false, ...row }))) {
  test(`it is ${isAllowed ? "no" : "a"} violation if repair --accept-data ${title}`, async () => {
    const cluster = new SimulatedCluster();
    const [server] = cluster.firstThree;
    const { disk } = server.machine;
    const contents = new Map(files.map((name) => [name, new Uint8Array(1)]));
    await cluster.disks.putFiles(server, contents);
    server.alarmCauses.add("damage");
    server.isAcceptingData = isAcceptingData;
    const rules: string[] = [];
    checkAlarms(cluster.sim, cluster.servers, ({ rule }) => rules.push(rule));
    await cluster.waitFor(server.withDisk(() => disk.rename(`${FOLDER}/${from}`, `${FOLDER}/${to}`)));
    assert.deepEqual(rules, isAllowed ? [] : ["no file moves without a leader"]);
  });
}
