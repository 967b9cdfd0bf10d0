/**
 * Members that restart at a new IP address while DNS caches keep the old one, as pods do in a rolling update. All times
 * are virtual.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import { ELECTION_PORT, hostOf, Member, QUORUM_PORT, type Settings } from "../testing/member.ts";

const MAX_PAUSE_MS = 1000;
const DNS_CACHE_MS = 30_000;
/** An address at which no server listens, which stands for a cached NXDOMAIN. */
const UNRESOLVED = "10.9.9.9";
const TIMING = { tickTime: 2000, initLimit: 10, syncLimit: 5 };
const POD_NETWORK = { quorumUseSourceAddress: true, "admin.reachabilityTimeoutMs": DNS_CACHE_MS + 5000 };

const nameOf = (id: number, prefix = "zk"): string => `${prefix}-${id}.example`;

const newHostOf = (id: number): string => `10.2.0.${id}`;

function serverLines(count: number, prefix?: string): Settings {
  const ids = Array.from({ length: count }, (_, index) => index + 1);
  return Object.fromEntries(ids.map((id) => [`server.${id}`, `${nameOf(id, prefix)}:${QUORUM_PORT}:${ELECTION_PORT}`]));
}

function refreshDns(members: readonly Member[], prefix?: string): void {
  for (const member of members) for (const { id, host } of members) member.dns.set(nameOf(id, prefix), host);
}

async function start(settings: Settings = {}, { servers = 3, latencyMs = 1 } = {}) {
  const ensemble = new Ensemble({ servers, latencyMs, settings: { ...TIMING, ...serverLines(servers), ...settings } });
  refreshDns(ensemble.members);
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  const [first, second, third] = ensemble.members as [Member, Member, Member];
  return { ensemble, first, second, third };
}

/** Gives a stopped member a new address. Packets to the old one are dropped, and no DNS cache is updated. */
function move(ensemble: Ensemble, member: Member): void {
  for (const { id } of ensemble.members) {
    for (const host of [hostOf(id), newHostOf(id)]) ensemble.network.cut(host, member.host);
  }
  member.host = newHostOf(member.id);
}

async function replace(ensemble: Ensemble, member: Member): Promise<void> {
  await member.stop({ transferLeadership: true });
  move(ensemble, member);
  await member.start();
}

const awaitedVoters = (member: Member) => member.peer.status().ensemble?.awaitedVoters;
const wrongServerWarnings = (member: Member): number =>
  member.logged("warn").filter((message) => message.includes("the wrong server")).length;
const isReady = (member: Member): boolean => member.role !== null && awaitedVoters(member)?.length === 0;

async function assertWritesResume(ensemble: Ensemble, members = ensemble.up): Promise<void> {
  const isServing = () => members.every(({ role }) => role !== null) && members.some(({ role }) => role === "leader");
  await ensemble.until("the members serve", isServing, MAX_PAUSE_MS);
  const client = await ensemble.client(members[0] as Member);
  assert.equal(await client.outcome(create(`/at-${ensemble.clock.monotonicMs()}`)), "OK");
}

/** Starts an ensemble of another cluster on the same network. */
async function startForeignCluster({ clock, network }: Ensemble, settings: Settings): Promise<Member[]> {
  const allSettings = { ...TIMING, ...serverLines(3, "other"), ...settings };
  const members = [1, 2, 3].map((id) => new Member({ id, clock, network, settings: allSettings }));
  for (const member of members) member.host = `10.3.0.${member.id}`;
  refreshDns(members, "other");
  for (const member of members) {
    // A restart changes the member's random numbers, and with them the cluster ID.
    await member.start();
    await member.kill();
  }
  for (const member of members) await member.start();
  return members;
}

for (const servers of [3, 5]) {
  for (const order of ["descending", "ascending"]) {
    test(`a rolling update of ${servers} servers in ${order} order never waits for a DNS cache to resume writes`, async () => {
      const { ensemble } = await start(POD_NETWORK, { servers });
      for (const member of order === "ascending" ? ensemble.members : [...ensemble.members].reverse()) {
        await member.stop({ transferLeadership: true });
        await assertWritesResume(ensemble);
        move(ensemble, member);
        // Only the new member's cache is up to date.
        for (const { id, host } of ensemble.members) member.dns.set(nameOf(id), host);
        await member.start();
        await ensemble.until("the new member is ready", () => isReady(member), 2 * MAX_PAUSE_MS);
      }
      await ensemble.assertConverged();
      await ensemble.end();
    });
  }
}

test("a follower reaches a newly elected leader whose name it resolves to the old address", async () => {
  const { ensemble, first, second, third } = await start(POD_NETWORK);
  await replace(ensemble, third);
  await ensemble.waitUntilServing();
  assert.equal(first.role, "leader");
  await first.kill();
  await ensemble.until("server 3 leads", () => third.role === "leader" && second.role !== null, MAX_PAUSE_MS);
  await ensemble.end();
});

test("a learner resolves the leader's name again while an attempt to the stale address hangs", async () => {
  const { ensemble, first, second, third } = await start();
  await replace(ensemble, third);
  await ensemble.waitUntilServing();
  await first.kill();
  await ensemble.run(2100);
  assert.equal(second.role, null, "the source address is not used by default");
  refreshDns(ensemble.members);
  await assertWritesResume(ensemble);
  await ensemble.end();
});

for (const [description, address] of [
  ["drops packets", "10.0.0.77"],
  ["does not resolve", UNRESOLVED],
] as const) {
  test(`an election completes soon after the DNS answer for a name that ${description} expires`, async () => {
    const { ensemble, first, second, third } = await start();
    for (const member of ensemble.members) await member.kill();
    for (const member of [first, second]) ensemble.network.cut(member.host, "10.0.0.77");
    first.dns.set(nameOf(2), address);
    second.dns.set(nameOf(1), address);
    for (const member of [first, second]) await member.start();
    await ensemble.run(DNS_CACHE_MS);
    assert.deepEqual([first.role, second.role, third.role], [null, null, null]);
    refreshDns(ensemble.members);
    await ensemble.run(MAX_PAUSE_MS);
    await assertWritesResume(ensemble);
    await ensemble.end();
  });
}

test("connections succeed although a round trip takes longer than the interval between attempts", async () => {
  const { ensemble } = await start(POD_NETWORK, { latencyMs: 400 });
  await ensemble.until("all members are ready", () => ensemble.members.every(isReady));
  await ensemble.end();
});

test("a half-open election connection to a replaced server is dialled again", async () => {
  const { ensemble, first, second, third } = await start();
  // The host of server 1 disappears without closing its connections, and its replacement cannot resolve server 2.
  ensemble.isolate(first);
  await first.kill();
  move(ensemble, first);
  refreshDns(ensemble.members);
  first.dns.set(nameOf(2), UNRESOLVED);
  await third.kill();
  await first.start();
  await ensemble.until(
    "server 1 has received a vote",
    () => first.logged("info").filter((m) => m === "elected").length > 1,
    2 * MAX_PAUSE_MS,
  );
  refreshDns(ensemble.members);
  await ensemble.waitUntilServing([first, second]);
  await ensemble.end();
});

test("a synced member is not ready until every voter has answered, and then stays ready", async () => {
  const { ensemble, first, second, third } = await start(POD_NETWORK, { servers: 5 });
  first.dns.set(nameOf(2), UNRESOLVED);
  await replace(ensemble, first);
  await ensemble.until("server 1 is synced", () => first.role === "follower");
  await ensemble.run(DNS_CACHE_MS / 2);
  assert.deepEqual(awaitedVoters(first), [2]);
  assert.match(await ensemble.fourLetterWord(first, "mntr"), /^zk_unreached_voters\t1$/m);
  first.dns.set(nameOf(2), second.host);
  await ensemble.until("server 1 is ready", () => isReady(first), 2 * MAX_PAUSE_MS);
  first.dns.clear();
  await third.kill();
  await ensemble.run(5000);
  assert.ok(isReady(first));
  await ensemble.end();
});

test("a voter that is down delays readiness only until admin.reachabilityTimeoutMs", async () => {
  const { ensemble, first, second } = await start(POD_NETWORK);
  await second.kill();
  await ensemble.restart(first);
  await ensemble.run(DNS_CACHE_MS);
  assert.deepEqual([first.role !== null, awaitedVoters(first)], [true, [2]]);
  await ensemble.run(5000);
  assert.ok(isReady(first));
  await ensemble.end();
});

for (const [description, settings] of [
  ["with source addresses", POD_NETWORK],
  ["by default", {}],
] as const) {
  test(`a name that resolves to another member does not count as an answer, ${description}`, async () => {
    const { ensemble, first, second, third } = await start({ ...settings, "admin.reachabilityTimeoutMs": 60_000 });
    await second.kill();
    await third.kill();
    third.dns.set(nameOf(2), first.host);
    await third.start();
    await ensemble.until("two of three serve", () => first.role !== null && third.role !== null, 2 * MAX_PAUSE_MS);
    await ensemble.run(2000);
    const closedBefore = wrongServerWarnings(third);
    await ensemble.run(5000);
    assert.deepEqual(awaitedVoters(third), [2]);
    if (settings === POD_NETWORK)
      assert.equal(wrongServerWarnings(third), closedBefore, "server 1 is not greeted again");
    await ensemble.end();
  });
}

test("a server of another cluster that dials a reused address is not taken for the member with its ID", async () => {
  const { ensemble, first, second, third } = await start(POD_NETWORK);
  await assertWritesResume(ensemble);
  const others = await startForeignCluster(ensemble, POD_NETWORK);
  await ensemble.until("the other cluster is ready", () => others.every(isReady));
  await others[0]?.kill();
  const foreign = others[2] as Member;
  await foreign.kill();
  foreign.dns.set(nameOf(1, "other"), first.host);
  await foreign.start();
  await ensemble.run(3500);
  assert.deepEqual(awaitedVoters(foreign), [1]);
  assert.ok(wrongServerWarnings(first) > 0);
  await second.kill();
  await ensemble.restart(third);
  await ensemble.run(MAX_PAUSE_MS);
  await assertWritesResume(ensemble);
  for (const member of others) await member.kill();
  await ensemble.end();
});

for (const hasData of [true, false]) {
  const subject = hasData ? "is not refused by" : "does not copy the data of";
  test(`a learner ${subject} another cluster's leader at the stale address of its own leader`, async () => {
    const { ensemble, first, third } = await start();
    await assertWritesResume(ensemble);
    await ensemble.run(5000);
    const others = await startForeignCluster(ensemble, {});
    await ensemble.waitUntilServing(others);
    const foreignLeader = others.find(({ role }) => role === "leader") as Member;
    assert.equal(await (await ensemble.client(foreignLeader)).outcome(create("/foreign")), "OK");
    await others[0]?.kill();
    await ensemble.run(5000);
    const { clusterId } = third.peer.status();
    assert.notEqual(foreignLeader.peer.status().clusterId?.id, clusterId?.id);

    await first.kill();
    if (!hasData) first.wipe();
    first.settings = { joinExistingCluster: true };
    await first.start();
    // The election connections are being opened already, so only the connection to the leader gets the stale answer.
    first.dns.set(nameOf(3), foreignLeader.host);
    await ensemble.run(5000);
    assert.deepEqual([first.role, first.logged("error")], [null, []]);
    assert.notEqual(first.peer.status().clusterId?.id, foreignLeader.peer.status().clusterId?.id);
    refreshDns(ensemble.members);
    await ensemble.assertConverged();
    for (const member of others) await member.kill();
    await ensemble.end();
  });
}
