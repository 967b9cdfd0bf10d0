import assert from "node:assert/strict";
import { test } from "node:test";
import { podHost, type Release } from "./release.ts";
import { parseState, statePatch } from "./release-state.ts";
import { nextStep, type ReleaseState, type Situation, type Step, startWarning, type Volume } from "./start-decision.ts";

const release: Release = { name: "zk", namespace: "ns", clusterDomain: "local", quorumPort: 2888, electionPort: 3888 };

const state = (clusterId?: string, emptyIds: number[] = [], replaces: string[] = []): ReleaseState => ({
  clusterId,
  emptyIds,
  replaces,
  onlyVoters: new Map(),
});
const record = (clusterId: string, id = 1) => ({ host: podHost(release, id), clusterId });
/** The volume of pod 0 in cluster A. */
const data = (changes: Partial<Extract<Volume, { kind: "data" }>> = {}): Volume => ({
  kind: "data",
  myid: "1",
  clusterId: "A",
  record: record("A"),
  ...changes,
});
const apache = (changes: Partial<Extract<Volume, { kind: "data" }>>) =>
  data({ clusterId: undefined, record: undefined, hasLogs: true, ...changes });
const staged = (clusterId: string, isCurrent = true): Volume => ({ kind: "empty", staged: { clusterId, isCurrent } });
const ready = (id: number) => ({ id, isReady: true });
const recoveredAs = (id: number) =>
  data({ myid: `${id}`, clusterId: "B", record: record("A", id), isRecovered: true, isOnlyVoter: true });
const recovered = recoveredAs(1);
/** The state of cluster A, with its entry in `onlyVoters`. */
const startedBy = (onlyVoter: number | null, changes: Partial<ReleaseState> = {}): ReleaseState => ({
  ...state("A"),
  onlyVoters: new Map([["A", onlyVoter]]),
  ...changes,
});
/** The state after the recovery of cluster B on pod 0 was recorded. */
const afterRecovery = (clusterId: string) => ({ ...state(clusterId, [], ["A"]), onlyVoters: new Map([["B", 1]]) });
const alone = data({ isOnlyVoter: true, version: 5 });
const formerVoter = (voters: number[]) => data({ myid: "2", record: record("A", 2), voters, version: 5 });
const versions = (byId: Record<number, number>) => new Map(Object.entries(byId).map(([id, it]) => [Number(id), it]));
const restored = (restore: string) => data({ record: { ...record("A"), restore } });
const apiProblem = "no route";

/** Each row changes this situation: pod 0 of three with an empty volume, in a release without a cluster. */
const base: Situation = { release, id: 1, servers: 3, volume: { kind: "empty" }, state: state() };

// biome-ignore format: one case per line
const cases: [string, Partial<Situation>, RegExp][] = [
  ["pod 0 waits for every other voter's report", { state: state(undefined, [2]) }, /^wait .* zk-2 did not report/],
  ["an observer's report does not count", { state: state(undefined, [2, 101]) }, /^wait/],
  ["pod 0 stages when all volumes are empty", { state: state(undefined, [2, 3]) }, /^stage/],
  ["a single server stages at once", { servers: 1 }, /^stage/],
  ["staged data is recorded", { servers: 1, volume: staged("A") }, /^record A/],
  ["data from other restore options is staged again", { servers: 1, volume: staged("A", false) }, /^stage/],
  ["recorded data starts the cluster", { volume: staged("A", false), state: state("A") }, /^bootstrap A/],
  ["staged data that lost the race is not used", { volume: staged("B"), state: state("A"), peer: ready(2) }, /^join A 2/],
  ["another pod reports its empty volume", { id: 2 }, /^report true/],
  ["another pod never bootstraps", { id: 2, state: state(undefined, [1, 2, 3]) }, /^wait waiting for zk-0/],
  ["left-over logs prevent a bootstrap", { servers: 1, volume: { kind: "empty", hasLogs: true } }, /^wait .*log volume has transaction logs/],
  ["left-over logs are not reported as empty", { id: 2, volume: { kind: "empty", hasLogs: true } }, /^wait/],
  ["a ready pod proves a cluster whose recorded ID is lost", { peer: ready(2) }, /^record unknown/],
  ["an open port does not prove a cluster", { peer: { id: 2, isReady: false } }, /^wait/],
  ["an empty pod needs the API server", { servers: 1, apiProblem }, /^wait .*no route/],

  ["pod 0 joins after it lost its volume", { state: state("A"), peer: ready(3) }, /^join A 3/],
  ["after a recovery, a ready pod may not be a member, so all pods are listed", { id: 2, state: state("B", [], ["A"]), peer: ready(1) }, /^join B 3/],
  ["a joining pod withdraws its report first", { state: state("A", [1]), peer: ready(2) }, /^report false/],
  ["an empty pod waits for a quorum", { state: state("A", [1, 2]) }, /^wait .*none of zk-2 .*vivarium recover/],
  ["all volumes are lost", { state: state("A", [1, 2, 3]) }, /^refuse all volumes are lost.*patch configmap zk-state/],
  ["a single server's volume is lost", { servers: 1, state: state("A", [1]) }, /^refuse all volumes are lost/],
  ["a restore is not repeated", { servers: 1, state: state("A", [1]), restore: "/b" }, /^refuse all volumes/],

  ["a restart", { volume: data(), state: state("A") }, /^start A/],
  ["a restart without the API server", { volume: data(), state: state("A", [1]), apiProblem }, /^start A/],
  ["a restart without the API server or a recorded ID", { volume: data(), apiProblem }, /^start A/],
  ["a restart during a repair", { volume: data({ clusterId: undefined }), state: state("A") }, /^start A/],
  ["a restart after the admin command restore", { volume: data({ clusterId: "B" }), state: state("A") }, /^start A/],
  ["a pod with data withdraws an old report", { volume: data(), state: state("A", [1]) }, /^report false/],
  ["a lost cluster ID is recorded again", { volume: data() }, /^record A/],
  ["an unknown ID is completed", { volume: data(), state: state("unknown") }, /^record A/],
  ["a restore does not ignore existing data", { volume: data(), restore: "/b" }, /^refuse a restore from \/b/],
  ["a restored release may lose its recorded ID", { volume: restored("/b at 1"), restore: "/b at 1" }, /^record A {2}\/b at 1/],
  ["a reinstall with another restore point", { volume: restored("/b at 1"), restore: "/b at 2" }, /^refuse .*\/b at 2.*restored from \/b at 1/],
  ["another pod's volume", { volume: data({ myid: "2" }), state: state("A") }, /^refuse .*belongs to server 2/],
  ["another release's volume", { volume: data({ record: { host: "other", clusterId: "A" } }) }, /^refuse .*belongs to other/],
  ["another cluster's volume", { volume: data(), state: state("B") }, /^refuse .*another cluster/],
  ["another cluster's volume, without the API server", { volume: data(), state: state("B"), apiProblem }, /^refuse/],
  ["a single server restarts", { servers: 1, volume: alone, state: state("A") }, /^start A/],
  ["an only voter restarts before the first Job", { volume: alone, state: startedBy(1) }, /^start A/],
  ["an only voter restarts while the new pods are pending", { volume: alone, state: startedBy(null, { highestVoter: 1 }) }, /^start A/],
  ["an only voter restarts after a recovery", { volume: alone, state: startedBy(1, { highestVoter: 3 }) }, /^start A/],
  ["an only voter asks the pods that may have become voters", { volume: alone, state: startedBy(null, { highestVoter: 2 }) }, /^wait .*when zk-1 can confirm.*"onlyVoter.A":"zk-0"/],
  ["an only voter asks all pods after a reinstall", { volume: alone, state: state("A"), versions: versions({ 2: 5 }) }, /^wait .*when zk-2 can confirm/],
  ["an only voter asks without the API server too", { volume: alone, apiProblem }, /^wait .*when zk-1, zk-2 can confirm/],
  ["a promotion that has not happened", { volume: alone, state: state("A", [3]), versions: versions({ 2: 5 }) }, /^start A/],
  ["an old copy of an only voter's volume, beside a ready pod", { volume: alone, state: startedBy(1), peer: ready(2) }, /^wait .*second cluster/],
  ["an old copy of an only voter's volume, beside a pod without a quorum", { volume: alone, state: startedBy(1), versions: versions({ 3: 6 }) }, /^wait .*zk-2 has a later membership/],
  ["a removed voter returns", { id: 2, volume: formerVoter([1, 2, 3]), state: startedBy(1), peer: ready(1), versions: versions({ 1: 6 }) }, /^start A/],
  ["a removed voter waits for the only voter", { id: 2, volume: formerVoter([1, 2, 3]), state: startedBy(1) }, /^wait .*when zk-0 confirms/],
  ["a removed voter does not wait for an empty pod", { id: 2, volume: formerVoter([1, 2, 3]), state: startedBy(1, { emptyIds: [1] }) }, /^start A/],
  ["a removed voter that has no quorum without the only voter", { id: 2, volume: formerVoter([1, 2]), state: startedBy(1) }, /^start A/],
  ["a voter of three asks no pod", { id: 2, volume: formerVoter([1, 2, 3]), state: startedBy(null, { highestVoter: 3 }) }, /^start A/],
  ["a voter beside an only voter with an old volume", { id: 2, volume: formerVoter([1, 2, 3]), state: startedBy(1), peer: ready(1), versions: versions({ 1: 4 }) }, /^wait .*second cluster.*data-zk-0/],
  ["data in a subdirectory", { volume: { kind: "misplaced", path: "/data/data" } }, /^refuse .*\/data\/data/],

  ["foreign data is not adopted by default", { volume: data({ record: undefined }) }, /^refuse .*set adoptServers/],
  ["foreign data beyond adoptServers", { id: 3, adoptServers: 2, volume: data({ myid: "3", record: undefined }) }, /^refuse .*it is 2/],
  ["an adoption starts no empty cluster", { adoptServers: 3, state: state(undefined, [2, 3]) }, /^refuse .*data-zk-0 is empty/],
  ["nor does it record staged data", { servers: 1, adoptServers: 1, volume: staged("A") }, /^refuse .*is empty/],
  ["Bitnami's layout starts no empty cluster", { servers: 1, bitnamiFirstId: 1 }, /^refuse .*is empty/],
  ["Bitnami's layout allows a restore", { servers: 1, bitnamiFirstId: 1, restore: "/b" }, /^stage/],
  ["an empty pod waits for the adopted ones", { adoptServers: 3, state: state(undefined, [3]) }, /^wait/],
  ["an empty pod joins the adopted ones", { adoptServers: 3, state: state("unknown"), peer: ready(2) }, /^join/],
  ["Apache's data without logs", { adoptServers: 1, volume: apache({ hasLogs: false }) }, /^refuse .*no transaction log/],
  ["Bitnami's IDs are replaced", { id: 2, adoptServers: 3, bitnamiFirstId: 10, volume: apache({ myid: "11" }), state: state("unknown") }, /^adopt unknown 3/],
  ["an adoption that had replaced the ID is repeated", { id: 2, adoptServers: 3, bitnamiFirstId: 10, volume: apache({ myid: "2" }), state: state("unknown") }, /^adopt/],
  ["another minServerId", { id: 2, adoptServers: 3, bitnamiFirstId: 1, volume: apache({ myid: "11" }) }, /^refuse .*bitnami.minServerId=10/],
  ["Bitnami's ID on an adopted volume", { bitnamiFirstId: 2, volume: data({ myid: "2" }), state: state("A") }, /^refuse .*belongs to server 2/],
  ["adopted data is recorded first", { adoptServers: 3, volume: data({ record: undefined }) }, /^record A/],
  ["adoption needs the API server", { adoptServers: 3, volume: data({ record: undefined }), apiProblem }, /^wait/],
  ["another chart's data", { adoptServers: 3, volume: data({ record: undefined }), state: state("A") }, /^adopt A 3/],
  ["Apache's data", { adoptServers: 1, volume: data({ myid: undefined, clusterId: undefined, record: undefined }), state: state("unknown") }, /^adopt unknown 1/],
  ["Apache's data in a release with a cluster", { adoptServers: 3, volume: data({ clusterId: undefined, record: undefined }), state: state("A") }, /^refuse .*another cluster/],

  ["a recovery replaces the recorded ID", { volume: recovered, state: state("A", [], ["Z"]) }, /^record B Z,A/],
  ["a recovery needs the API server", { volume: recovered, state: state("A"), apiProblem }, /^wait/],
  ["a recorded recovery is stored on the volume", { volume: recovered, state: afterRecovery("B") }, /^confirmRecovery/],
  ["a recovery is not recorded again after the operator's choice", { volume: recovered, state: afterRecovery("A") }, /^confirmRecovery/],
  ["the cluster that the operator did not choose", { volume: data({ clusterId: "B", record: record("B") }), state: afterRecovery("A") }, /^refuse .*another cluster/],
  ["the cluster that the operator chose", { volume: data(), state: afterRecovery("A") }, /^start A/],
  ["another recovery after the operator's choice", { volume: data({ clusterId: "C", isRecovered: true }), state: afterRecovery("A") }, /^record C A/],
  ["data from before a recovery is set aside", { volume: data(), state: state("B", [], ["A"]) }, /^setAside/],
  ["no data is set aside without the API server", { volume: data(), state: state("B", [], ["A"]), apiProblem }, /^wait/],
  ["a recovered observer", { id: 101, volume: recoveredAs(101), state: state("A") }, /^refuse .*only a voter pod/],
  ["a recovered pod beyond servers", { id: 4, volume: recoveredAs(4), state: state("A") }, /^refuse .*servers=4/],
  ["a recovery on the last voter pod", { id: 3, volume: recoveredAs(3), state: state("A") }, /^record B A/],
  ["a second recovered pod leaves the recorded ID unchanged", { volume: recovered, state: state("C", [], ["A"]) }, /^record C A +B$/],
];

for (const [description, changes, expected] of cases) {
  test(`next step: ${description}`, () => {
    assert.match(Object.values(nextStep({ ...base, ...changes })).join(" "), expected);
  });
}

// biome-ignore format: one case per line
const warnings: [string, Partial<Situation>, RegExp][] = [
  ["a joining pod", {}, /^$/],
  ["an observer", { id: 101 }, /^$/],
  ["the restore values of the install", { restore: "/b", state: startedBy(1, { restore: "/b" }) }, /^$/],
  ["restore values in an upgrade", { restore: "/c", state: startedBy(1, { restore: "/b" }) }, /have no effect/],
  ["the restore values on the volume, which the ConfigMap has lost", { volume: restored("/b"), restore: "/b", state: state("A") }, /^$/],
  ["a pod from kubectl scale", { id: 4 }, /beyond the chart's value/],
  ["a reinstall with a majority of the voters", { volume: data({ voters: [1, 2, 3, 4, 5] }) }, /^$/],
  ["a reinstall with half of the voters", { servers: 2, volume: data({ voters: [1, 2, 3, 4] }) }, /upgrade with servers=4/],
];

for (const [description, changes, expected] of warnings) {
  test(`start warning: ${description}`, () => assert.match(startWarning({ ...base, ...changes }) ?? "", expected));
}

interface Pod {
  readonly volume: Volume;
  readonly isRunning: boolean;
}

/** Three pods and the data of the state ConfigMap. */
interface World {
  readonly pods: readonly Pod[];
  readonly configMap: Readonly<Record<string, string>>;
  /** The number of times that data was staged, from which the next cluster ID is made. */
  readonly stagings: number;
  /** The number of volumes and ConfigMaps that may still be lost. */
  readonly lossesLeft: number;
}

const EMPTY_POD: Pod = { volume: { kind: "empty" }, isRunning: false };
const withPod = (world: World, index: number, pod: Pod): World => ({ ...world, pods: world.pods.with(index, pod) });
const clustersIn = ({ pods }: World) => pods.flatMap(({ volume }) => (volume.kind === "data" ? volume.clusterId : []));

/** Lets one pod perform one step. With `seesPeers` false, the other pods are unreachable. */
function advance(world: World, index: number, seesPeers: boolean): World {
  const { volume, isRunning } = world.pods[index] as Pod;
  if (isRunning) return world;
  const id = index + 1;
  const serving = seesPeers ? world.pods.findIndex((pod) => pod.isRunning) : -1;
  const peer = serving < 0 ? undefined : ready(serving + 1);
  const step: Step = nextStep({ ...base, id, volume, state: parseState(release, world.configMap), peer });
  const run = (clusterId: string | undefined, recorded: string) =>
    withPod(world, index, {
      volume: data({ myid: `${id}`, clusterId, record: record(recorded, id) }),
      isRunning: true,
    });
  switch (step.action) {
    case "record":
    case "report": {
      const entries = Object.entries({ ...world.configMap, ...statePatch(release, id, step) });
      return { ...world, configMap: Object.fromEntries(entries.filter(([, value]) => value !== null).sort()) as never };
    }
    case "stage":
      return {
        ...withPod(world, index, { volume: staged(`C${world.stagings}`), isRunning }),
        stagings: world.stagings + 1,
      };
    case "bootstrap":
      assert.deepEqual(clustersIn(world), [], `bootstrap beside existing data: ${JSON.stringify(world)}`);
      return run(step.clusterId, step.clusterId);
    case "join":
    case "start":
      return run(clustersIn(world)[0], step.clusterId);
    default:
      return world;
  }
}

function successors(world: World): World[] {
  const afterLoss = { ...world, lossesLeft: world.lossesLeft - 1 };
  return world.pods.flatMap((pod, index) => [
    advance(world, index, true),
    advance(world, index, false),
    withPod(world, index, { ...pod, isRunning: false }),
    ...(world.lossesLeft > 0 ? [withPod(afterLoss, index, EMPTY_POD), { ...afterLoss, configMap: {} }] : []),
  ]);
}

test("in every order of steps, crashes and losses, no second cluster starts, and a release with data comes back", () => {
  const lossesLeft = 3;
  const first: World = { pods: [EMPTY_POD, EMPTY_POD, EMPTY_POD], configMap: {}, stagings: 0, lossesLeft };
  const worlds = new Map([[JSON.stringify(first), first]]);
  for (const world of worlds.values()) {
    for (const next of successors(world)) worlds.set(JSON.stringify(next), next);
    if (world.lossesLeft < lossesLeft && clustersIn(world).length === 0) continue;
    let settled = world;
    for (let turn = 0; turn < 30; turn++) settled = advance(settled, turn % 3, true);
    assert.ok(
      settled.pods.every(({ isRunning }) => isRunning),
      `stuck after ${JSON.stringify(world)}`,
    );
  }
  assert.ok(worlds.size > 500, `explored only ${worlds.size} states`);
});
