/** Tests restricted votes together with repair, db.autocreate=false, read-only mode and a configuration mistake. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  allowVote,
  assertServes,
  corrupt,
  corruptRecord,
  ensembleWithData,
  PATHS,
  remove,
  repairStatus,
  write,
} from "../testing/damaged-files.ts";
import { Ensemble, type EnsembleOptions } from "../testing/ensemble.ts";
import { ELECTION_PORT, hostOf, type Member, QUORUM_PORT } from "../testing/member.ts";
import { runStandalone } from "../testing/run-standalone.ts";

/** Several times initLimit and syncLimit of the test ensemble. */
const LONG_MS = 15_000;
const LAST = "/acknowledged";
const NO_AUTOCREATE = { "db.autocreate": false };

/** A killed ensemble whose members, except those that are `behind`, have {@link LAST} above their watermarks. */
async function afterLastWrite(options: EnsembleOptions = {}, behind: readonly number[] = []): Promise<Ensemble> {
  const ensemble = await ensembleWithData({ ...options, settings: { watermarkInterval: 60_000, ...options.settings } });
  for (const id of behind) await ensemble.member(id).stop();
  await write(ensemble, [LAST]);
  await ensemble.end();
  return ensemble;
}

async function start(ensemble: Ensemble, ...ids: readonly number[]): Promise<void> {
  for (const id of ids) await ensemble.member(id).start();
}

async function runWithOwnLine(ensemble: Ensemble, member: Member): Promise<void> {
  const ownLine = { [`server.${member.id}`]: `${hostOf(member.id)}:${QUORUM_PORT}:${ELECTION_PORT}` };
  member.settings = { ...ownLine, standaloneEnabled: false, initLimit: 10, syncLimit: 5 };
  await runStandalone(ensemble, member, () => ensemble.run(1000));
  member.settings = {};
}

const outOfService = (member: Member): string => member.peer.status().outOfService ?? "";

for (const wasRestricted of [false, true]) {
  test(`an emptied member that ran with only its own line outvotes no other; wasRestricted=${wasRestricted}`, async () => {
    const ensemble = await afterLastWrite({}, [2]);
    const emptied = ensemble.member(1);
    emptied.wipe();
    await start(ensemble, 2);
    if (wasRestricted) {
      await emptied.start();
      await ensemble.run(1000);
      await emptied.stop();
    }
    await runWithOwnLine(ensemble, emptied);
    await emptied.start();
    await ensemble.run(LONG_MS);
    await start(ensemble, 3);
    await ensemble.run(LONG_MS);
    await assertServes(ensemble, ensemble.leader, [LAST]);
    await ensemble.end();
  });
}

test("joinExistingCluster applies to an emptied member that ran with only its own line", async () => {
  const ensemble = await afterLastWrite();
  const emptied = ensemble.member(1);
  emptied.wipe();
  await runWithOwnLine(ensemble, emptied);
  emptied.settings = { joinExistingCluster: true };
  await emptied.start();
  assert.deepEqual([repairStatus(emptied), emptied.peer.status().clusterId], ["joining", null]);
  await ensemble.end();
});

test("emptied members form no new cluster while they hear a member that waits for a repair", async () => {
  const ensemble = await afterLastWrite();
  corrupt(ensemble.member(3), /^snapshot\./);
  for (const id of [1, 2]) ensemble.member(id).wipe();
  for (const id of [3, 2, 1]) {
    await start(ensemble, id);
    await ensemble.run(2000);
  }
  assert.deepEqual(
    ensemble.up.map(({ role }) => role),
    [null, null, null],
  );
  await ensemble.end();
});

test("a joining member casts no vote, so a restricted member that the quorum needs names it", async () => {
  const ensemble = new Ensemble();
  const first = ensemble.member(1);
  await runStandalone(ensemble, first, () => write(ensemble, PATHS, first));
  ensemble.member(3).settings = { joinExistingCluster: true };
  await start(ensemble, 1, 2, 3);
  await ensemble.run(LONG_MS);
  assert.match(outOfService(ensemble.member(2)), /waiting for server 3 to vote/);
  await allowVote(ensemble, ensemble.member(2));
  await ensemble.waitUntilServing();
  await assertServes(ensemble, ensemble.member(3), PATHS);
  await ensemble.end();
});

test("two empty members with db.autocreate=false do not wait for each other", async () => {
  const ensemble = await afterLastWrite({ servers: 5 });
  corruptRecord(ensemble.member(3), LAST);
  for (const member of ensemble.members.slice(0, 2)) {
    member.wipe();
    member.settings = NO_AUTOCREATE;
  }
  await start(ensemble, 5, 4, 3, 2);
  await ensemble.run(1000);
  assert.match(outOfService(ensemble.member(2)), /db.autocreate=false, so it is waiting for a leader/);
  await start(ensemble, 1);
  await ensemble.waitUntilServing();
  await assertServes(ensemble, ensemble.member(1), [LAST]);
  await ensemble.end();
});

test("the blank vote of a member that cannot lead does not win the roll call", async () => {
  const ensemble = await afterLastWrite();
  for (const member of ensemble.members) member.settings = NO_AUTOCREATE;
  ensemble.member(3).wipe();
  for (const member of ensemble.members.slice(0, 2)) {
    remove(member, /^(log\.|snapshot\.|vivarium\.watermark)/);
    member.disk.setContent("/data/initialize", new Uint8Array(0));
  }
  await start(ensemble, 1, 2, 3);
  await ensemble.waitUntilServing();
  await ensemble.end();
});

test("a member that serves read-only clients names the voter that it waits for", async () => {
  const ensemble = await afterLastWrite({ settings: { "readonlymode.enabled": true } }, [2]);
  corruptRecord(ensemble.member(1), LAST);
  await start(ensemble, 1, 2);
  await ensemble.run(LONG_MS);
  assert.match(outOfService(ensemble.member(1)), /waiting for server 3\b.*--allow-vote/);
  await ensemble.end();
});

const LOST_EPOCHS: Record<string, (member: Member) => void> = {
  "is emptied": (member) => member.wipe(),
  joins(member) {
    member.wipe();
    member.settings = { joinExistingCluster: true };
  },
  "is repaired without its epochs": (member) => remove(member, /^acceptedEpoch$/),
};

for (const [name, lose] of Object.entries(LOST_EPOCHS)) {
  /** Stops server 2, and restarts server 1 without its epochs. Any wait lasts for 100 s. */
  const restart = async (settings: Member["settings"] = {}): Promise<[Ensemble, Member]> => {
    const limits = { tickTime: 100, initLimit: 990, syncLimit: 10 };
    const ensemble = await ensembleWithData({ servers: 5, settings: { ...limits, ...settings } });
    const member = ensemble.member(1);
    await ensemble.member(2).stop();
    await member.kill();
    lose(member);
    await member.start();
    await ensemble.run(5000);
    return [ensemble, member];
  };

  test(`a member that ${name} says for whom and how long it waits after its sync`, async () => {
    const [ensemble, member] = await restart();
    assert.match(outOfService(member), /waiting for server 2 to confirm the leader.* serves in 9[56] s at the latest/);
    assert.doesNotMatch(outOfService(member), /is copying/);
    await ensemble.run(90_000);
    assert.equal(member.role, null);
    assert.match(await ensemble.fourLetterWord(member, "srvr"), /^Reason: .*server 2 .* serves in [56] s/m);
    assert.equal(member.logged("warn").filter((line) => /server 2 .* serves in \d+ s/.test(line)).length, 2);
    await ensemble.until("the member serves", () => member.role === "follower", 7000);
    await ensemble.end();
  });

  test(`a member that ${name} does not wait if it can decide no quorum`, async () => {
    const [ensemble, member] = await restart({ "group.1": "1:2:3:4:5", "weight.1": 0, "weight.2": 0 });
    await assertServes(ensemble, member, PATHS);
    await ensemble.end();
  });
}
