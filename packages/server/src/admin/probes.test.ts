import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@vivarium/test-support";
import { Ensemble } from "../ensemble/testing/ensemble.ts";
import { hostOf, type Member, type Settings } from "../ensemble/testing/member.ts";
import { DiskCheck } from "./disk-check.ts";
import { Probes } from "./probes.ts";

const probesOf = ({ peer }: Member) => new Probes(peer, new DiskCheck("/data", peer.status().diskMonitor));

for (const [timeoutMs, expected] of [
  [35_000, /^no election connection to server 2, 3 yet/],
  [0, /^not checked$/],
] as const) {
  test(`readiness of a member whose peers are down, with admin.reachabilityTimeoutMs=${timeoutMs}`, async () => {
    const ensemble = new Ensemble({ settings: { "admin.reachabilityTimeoutMs": timeoutMs } });
    const member = ensemble.member(1);
    await member.start();
    const { reachable = "not checked" } = await probesOf(member).ready();
    assert.match(String(reachable), expected);
    await ensemble.end();
  });
}

test("readiness names the stalled disk of a member that has left its term", async () => {
  const ensemble = await Ensemble.start();
  const member = ensemble.member(1);
  member.disk.hang();
  await (await ensemble.client(ensemble.leader)).call(create("/n"));
  await ensemble.until("the leader disconnects the member", () => member.role === null);
  assert.match(String((await probesOf(member).ready())["disk"]), /^a disk operation has been pending for/);
  await ensemble.end();
});

const OBSERVER_MASTERS = { observerMasterPort: 2191 };

/** Starts voters 1 to 3, of which 3 leads, and observer 4. `delay` sets the latency of what members send to these members. */
async function startWithDelays(settings: Settings) {
  const delaysMs = new Map<string, number>();
  const memberHosts = [1, 2, 3, 4].map(hostOf);
  const ensemble = await Ensemble.start({
    observers: 1,
    settings: { tickTime: 2000, fastFailover: true, "4lw.commands.whitelist": "mntr", ...settings },
    latencyMs: (from, to) => (memberHosts.includes(from) ? (delaysMs.get(to) ?? 0) : 0),
  });
  await ensemble.run(1000);
  assert.equal(ensemble.leader.id, 3);
  const delay = (ids: readonly number[], delayMs: number): void => {
    for (const id of ids) delaysMs.set(hostOf(id), delayMs);
  };
  return { ensemble, delay };
}

const countLeaseWarnings = (member: Member): number =>
  member.logged("warn").filter((message) => message.startsWith("this server has no lease")).length;

async function assertLeaseMissingOn(ensemble: Ensemble, ids: readonly number[]): Promise<void> {
  for (const member of ensemble.members) {
    const isMissing = ids.includes(member.id);
    const { lease = null } = await probesOf(member).ready();
    assert.equal(lease !== null, isMissing, `the lease check of server ${member.id}`);
    const metrics = await ensemble.fourLetterWord(member, "mntr");
    assert.equal(metrics.includes("zk_lease_missing\t1"), isMissing, `the metric of server ${member.id}`);
  }
}

for (const { description, settings = {}, delayed, missing } of [
  { description: "a follower", delayed: [1], missing: [1] },
  { description: "an observer", delayed: [4], missing: [4] },
  { description: "the observer of an observer master", settings: OBSERVER_MASTERS, delayed: [4], missing: [4] },
  { description: "both followers", delayed: [1, 2], missing: [1, 2, 3, 4] },
  {
    description: "all learners without fastFailover",
    settings: { fastFailover: false },
    delayed: [1, 2, 4],
    missing: [],
  },
]) {
  test(`a lasting delay of ${description} is reported as a missing lease by servers [${missing}]`, async () => {
    const { ensemble, delay } = await startWithDelays(settings);
    // The delay grows in steps, as a queue does, so that no connection is silent for the short timeout.
    delay(delayed, 1000);
    await ensemble.run(1000);
    delay(delayed, 2000);
    await ensemble.run(2000);
    await assertLeaseMissingOn(ensemble, []);
    await ensemble.run(4000);
    await assertLeaseMissingOn(ensemble, missing);
    assert.deepEqual(
      ensemble.members.flatMap((member) => Array(countLeaseWarnings(member)).fill(member.id)),
      missing,
    );
    delay(delayed, 0);
    await ensemble.run(3000);
    await assertLeaseMissingOn(ensemble, []);
    await ensemble.end();
  });
}

test("a member whose term has ended reports no missing lease", async () => {
  const { ensemble } = await startWithDelays({});
  const member = ensemble.member(1);
  ensemble.isolate(member);
  await ensemble.run(8000);
  assert.equal(countLeaseWarnings(member), 0);
  await ensemble.end();
});
