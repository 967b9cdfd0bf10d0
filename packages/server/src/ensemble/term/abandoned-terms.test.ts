/** A term that cannot be established ends after about syncLimit, however large initLimit is. All times are virtual. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, setData } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const SYNC_LIMIT_MS = 1000;
const SETTINGS = { initLimit: 30_000, cnxTimeout: 200 };
const ELECTION_MESSAGE = "looking for a leader again";

async function assertServe(ensemble: Ensemble, members: readonly Member[], syncLimits = 3): Promise<void> {
  const isServing = () => members.every(({ role }) => role !== null) && members.some(({ role }) => role === "leader");
  await ensemble.until("the healthy members serve", isServing, syncLimits * SYNC_LIMIT_MS);
  assert.equal(await (await ensemble.client(members[0] as Member)).outcome(create("/after")), "OK");
  await ensemble.end();
}

/** Resolves when `member` is about to rename the file `name` into place. */
async function untilStoring(ensemble: Ensemble, member: Member, name: string, action: () => void): Promise<void> {
  let isReached = false;
  member.disk.fault = (operation, path) => {
    if (isReached || operation !== "rename" || !path.includes(name)) return null;
    isReached = true;
    action();
    return null;
  };
  await ensemble.until(`server ${member.id} stores ${name}`, () => isReached);
}

/** Starts an ensemble, and kills all members after a write. */
async function stoppedEnsemble(servers = 3): Promise<Ensemble> {
  const ensemble = await Ensemble.start({ servers, latencyMs: 1, settings: SETTINGS });
  await (await ensemble.client(ensemble.leader)).call(create("/n"));
  await ensemble.end();
  return ensemble;
}

test("a successor whose followers have elected another leader joins that leader without waiting for syncLimit", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 1, settings: { ...SETTINGS, syncLimit: 1000 } });
  const { leader } = ensemble;
  const [successor, third] = ensemble.followers as [Member, Member];
  const storing = untilStoring(ensemble, successor, "acceptedEpoch", () => ensemble.isolate(successor));
  await Promise.all([storing, leader.stop({ transferLeadership: true })]);
  await ensemble.restart(third);
  await leader.start();
  await ensemble.waitUntilServing([leader, third]);
  ensemble.heal();
  await assertServe(ensemble, ensemble.members);
});

const faults = {
  "is killed": (_: Ensemble, member: Member) => void member.kill(),
  "is partitioned": (ensemble: Ensemble, member: Member) => ensemble.isolate(member),
  "has a disk that hangs": (_: Ensemble, member: Member) => member.disk.hang(),
};

for (const [fault, inject] of Object.entries(faults)) {
  for (const file of ["acceptedEpoch", "currentEpoch"]) {
    for (const [role, id] of [
      ["elected leader", 2],
      ["only follower", 1],
    ] as const) {
      test(`the others serve if the ${role} ${fault} while it stores ${file}`, async () => {
        const ensemble = await stoppedEnsemble();
        // Server 3 gets the longest log, so it does not join a leader that the other two have elected.
        for (const member of ensemble.members) await member.start();
        await ensemble.waitUntilServing();
        const client = await ensemble.client(ensemble.member(3));
        ensemble.isolate(ensemble.member(3));
        client.send(create("/uncommitted"));
        await ensemble.settle();
        await ensemble.end();
        ensemble.heal();

        const faulty = ensemble.member(id);
        for (const member of ensemble.members.slice(0, 2)) await member.start();
        await untilStoring(ensemble, faulty, file, () => inject(ensemble, faulty));
        await ensemble.member(3).start();
        await assertServe(
          ensemble,
          ensemble.members.filter((member) => member !== faulty),
          4,
        );
      });
    }
  }
}

test("a leader starts another epoch if its only follower accepted this one and restarted before ACKEPOCH", async () => {
  const ensemble = await stoppedEnsemble();
  const [follower, leader] = ensemble.members as [Member, Member];
  for (const member of [follower, leader]) await member.start();
  await untilStoring(ensemble, follower, "acceptedEpoch", () => ensemble.network.cut(follower.host, leader.host));
  await follower.kill();
  ensemble.heal();
  await follower.start();
  await assertServe(ensemble, [follower, leader]);
});

test("a leader of five whose followers have restarted gives up, although each is too few to rejoin it", async () => {
  const ensemble = await stoppedEnsemble(5);
  const members = ensemble.members.slice(0, 3);
  const [first, second, leader] = members as [Member, Member, Member];
  for (const member of members) await member.start();
  await untilStoring(ensemble, leader, "acceptedEpoch", () => void Promise.all([first.kill(), second.kill()]));
  for (const member of [first, second]) await member.start();
  await assertServe(ensemble, members);
});

test("members that were partitioned during an election find each other within a few ticks", async () => {
  const ensemble = new Ensemble({ settings: SETTINGS });
  for (const member of ensemble.members) ensemble.isolate(member);
  for (const member of ensemble.members) await member.start();
  await ensemble.run(60_000);
  ensemble.heal();
  await assertServe(ensemble, ensemble.members);
});

for (const id of [1, 2]) {
  test(`a quorum that needs the slow disk of server ${id} waits for it`, async () => {
    const ensemble = await stoppedEnsemble();
    const members = ensemble.members.slice(0, 2);
    const before = members.map((member) => member.logged("warn").length);
    for (const member of members) await member.start();
    await untilStoring(ensemble, ensemble.member(id), "acceptedEpoch", () => ensemble.member(id).disk.hang());
    await ensemble.run(20 * SYNC_LIMIT_MS);
    ensemble.member(id).disk.resume();
    await assertServe(ensemble, members);
    for (const [index, member] of members.entries())
      assert.ok(!member.logged("warn").slice(before[index]).includes(ELECTION_MESSAGE));
  });
}

test("a leader steps down if its hung disk keeps a voter from syncing, and the others are a quorum", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 1, settings: SETTINGS });
  const { leader } = ensemble;
  const [behind, other] = ensemble.followers as [Member, Member];
  const client = await ensemble.client(leader);
  await client.call(create("/n"));
  await behind.kill();
  client.sendBatch(...Array.from({ length: 600 }, () => setData("/n", "")));
  await ensemble.run(200);
  await client.call(setData("/n", ""));
  leader.disk.hang();
  await behind.start();
  await assertServe(ensemble, [behind, other], 4);
});

test("a member that elects a follower with a delayed vote joins the real leader at once, and keeps its client", async () => {
  const ensemble = await Ensemble.start({ latencyMs: 1, settings: { tickTime: 2000, connectionHoldMs: 1000 } });
  const [first, second, third] = ensemble.members as [Member, Member, Member];
  const client = await ensemble.client(first, { timeOut: 30_000 });
  // Server 2's vote for itself is delayed, and servers 1 and 3 refuse each other's connections.
  ensemble.network.cut(first.host, second.host);
  ensemble.network.cut(second.host, first.host);
  first.dns.set(third.host, "10.9.9.9");
  third.dns.set(first.host, "10.9.9.9");
  await third.kill();
  await ensemble.settle();
  await third.start();
  await ensemble.waitUntilServing([second, third]);
  for (const { dns } of ensemble.members) dns.clear();
  ensemble.heal();
  await ensemble.until("server 1 follows", () => first.role === "follower", 100);
  const elected = first.logs.records.filter(({ message }) => message === "elected");
  assert.deepEqual(
    elected.map(({ fields }) => fields["leader"]),
    [3, 2, 3],
  );
  assert.equal(await client.outcome(create("/after")), "OK");
  await ensemble.assertConverged();
  await ensemble.end();
});
