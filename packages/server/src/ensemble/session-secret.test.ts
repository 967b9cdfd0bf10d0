import assert from "node:assert/strict";
import { test } from "node:test";
import { sessionPassword } from "@vivarium/core/protocol";
import { SeededRandom, silentLogger } from "@vivarium/core/runtime";
import type { HandshakeOptions } from "@vivarium/test-support";
import { parseConfig } from "../config/index.ts";
import { loadConfig } from "../startup/load-config.ts";
import { recoverMember } from "../startup/recover-member.ts";
import { startServer } from "../startup/start-server.ts";
import { write } from "./testing/damaged-files.ts";
import { Ensemble } from "./testing/ensemble.ts";
import { type Member, type Settings, ZOO_CFG } from "./testing/member.ts";

const SECRET_FILE = "/data/version-2/sessionSecret";
const LONG_SESSIONS = { minSessionTimeout: 600_000, maxSessionTimeout: 600_000 };
const GENERATE_SECRET = { ...LONG_SESSIONS, "session.generateSecret": true };

/**
 * Resumes a session on a member, as a client does. @returns the session with the password issued there, or undefined if
 * refused
 */
async function resume(
  ensemble: Ensemble,
  member: Member,
  session: HandshakeOptions,
): Promise<HandshakeOptions | undefined> {
  const client = await ensemble.connect(member);
  return (await client.handshake(session))?.sessionId ? client.session : undefined;
}

/**
 * Checks that a session created on any member can be resumed on every member. Also checks whether the members accept a
 * password computed from the session ID.
 */
async function assertPasswords(ensemble: Ensemble, expected: { isPredictable: boolean }): Promise<void> {
  for (const originMember of ensemble.up) {
    const { session } = await ensemble.client(originMember);
    const computed = { ...session, passwd: sessionPassword(session.sessionId) };
    for (const member of ensemble.up) {
      assert.ok(await resume(ensemble, member, session), `from ${originMember.id} to ${member.id}`);
      assert.equal((await resume(ensemble, member, computed)) !== undefined, expected.isPredictable);
    }
  }
}

/** Performs a rolling restart. After each restart, one client resumes its session on every member. */
async function rollingRestart(
  ensemble: Ensemble,
  settings: Settings,
  session: HandshakeOptions,
): Promise<HandshakeOptions> {
  let current = session;
  for (const restarted of ensemble.members) {
    restarted.settings = settings;
    await ensemble.restart(restarted);
    await ensemble.run(3000);
    await ensemble.waitUntilServing();
    for (const member of ensemble.up) {
      current = (await resume(ensemble, member, current)) ?? assert.fail(`server ${member.id} refused the session`);
    }
  }
  return current;
}

/** Starts an ensemble without a secret, as version 1.0 does. The members have the default settings after their next restart. */
async function startWithoutSecret(): Promise<Ensemble> {
  const ensemble = new Ensemble({ settings: LONG_SESSIONS });
  for (const member of ensemble.members) {
    member.settings = { "session.generateSecret": false };
    await member.start();
    member.settings = {};
  }
  await ensemble.waitUntilServing();
  return ensemble;
}

const hasWarned = (member: Member): boolean => member.logged("warn").join().includes("passwords are predictable");

for (const extraSettings of [{}, { observerMasterPort: 2191 }]) {
  test(`a new ensemble shares one generated secret and keeps it, with ${JSON.stringify(extraSettings)}`, async () => {
    const ensemble = await Ensemble.start({ observers: 1, settings: { ...GENERATE_SECRET, ...extraSettings } });
    await assertPasswords(ensemble, { isPredictable: false });
    await rollingRestart(ensemble, {}, (await ensemble.client(ensemble.leader)).session);
    await assertPasswords(ensemble, { isPredictable: false });
    assert.equal(ensemble.members.some(hasWarned), false);
    await ensemble.end();
  });
}

test("an existing ensemble stays compatible and warns, then migrates to a secret without losing a session", async () => {
  const ensemble = await startWithoutSecret();
  let session = await rollingRestart(ensemble, {}, (await ensemble.client(ensemble.leader)).session);
  session = await rollingRestart(ensemble, GENERATE_SECRET, session);
  await assertPasswords(ensemble, { isPredictable: true });
  assert.ok(ensemble.members.every(hasWarned));
  for (const passwords of ["computed", "both"])
    session = await rollingRestart(ensemble, { "session.passwords": passwords }, session);
  session = await rollingRestart(ensemble, {}, session);
  await assertPasswords(ensemble, { isPredictable: false });
  for (const passwords of ["both", "computed"])
    session = await rollingRestart(ensemble, { "session.passwords": passwords }, session);
  assert.deepEqual(
    session.passwd,
    sessionPassword(session.sessionId ?? 0n),
    "the password is compatible with Apache again",
  );
  await ensemble.end();
});

test("a member whose disk was replaced receives the secret", async () => {
  const ensemble = await Ensemble.start({ settings: GENERATE_SECRET });
  const { session } = await ensemble.client(ensemble.leader);
  const [member = assert.fail()] = ensemble.followers;
  await member.kill();
  member.wipe();
  member.settings = { joinExistingCluster: true };
  await member.start();
  await ensemble.waitUntilServing();
  assert.ok(await resume(ensemble, member, session));
  await assertPasswords(ensemble, { isPredictable: false });
  await ensemble.end();
});

test("a new leader does not distribute a stored secret that belongs to an older epoch", async () => {
  const other = await Ensemble.start({ settings: GENERATE_SECRET });
  const stale = (await other.leader.read(SECRET_FILE)) ?? assert.fail();
  await other.end();
  const ensemble = await startWithoutSecret();
  const session = await rollingRestart(ensemble, {}, (await ensemble.client(ensemble.leader)).session);
  for (const member of ensemble.members) await member.write(SECRET_FILE, stale);
  await ensemble.end();
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  assert.ok(await resume(ensemble, ensemble.leader, session));
  await assertPasswords(ensemble, { isPredictable: true });
  await ensemble.end();
});

test("a standalone server with a znode that grows into an ensemble keeps its sessions, and passes its secret on", async () => {
  const ensemble = new Ensemble({ settings: LONG_SESSIONS });
  const first = ensemble.member(1);
  const { clock, network } = ensemble;
  const settings = { ...LONG_SESSIONS, dataDir: "/data", clientPort: 2181, preAllocSize: 0 };
  const { config } = parseConfig({
    overrides: Object.entries(settings).map(([name, value]) => ({ name, value: String(value) })),
  });
  const environment = { clock, disk: first.disk, network: network.host(first.host) };
  const standalone = await clock.runUntil(startServer({ config, logger: first.logs.logger, environment }));
  const { session } = await ensemble.client(first);
  await write(ensemble, ["/n"], first);
  await clock.runUntil(standalone.stop());
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  for (const member of ensemble.members) assert.ok(await resume(ensemble, member, session));
  await assertPasswords(ensemble, { isPredictable: false });
  await ensemble.end();
});

test("a recovered member generates a session secret, and logs no warning about predictable passwords", async () => {
  const ensemble = await Ensemble.start({ settings: { ...LONG_SESSIONS, reconfigEnabled: true } });
  const member = ensemble.leader;
  await ensemble.client(member);
  await ensemble.end();
  const { config } = await ensemble.clock.runUntil(loadConfig({ file: ZOO_CFG, disk: member.disk }));
  const environment = { clock: ensemble.clock, disk: member.disk, random: new SeededRandom(1) };
  await ensemble.clock.runUntil(recoverMember({ config, logger: silentLogger, environment }));
  const before = member.logged("warn").length;
  await member.write(ZOO_CFG, `${await member.read(ZOO_CFG)}\nsession.generateSecret=true\n`);
  await member.start();
  await ensemble.waitUntilServing();
  await assertPasswords(ensemble, { isPredictable: false });
  assert.doesNotMatch(member.logged("warn").slice(before).join(), /predictable/);
  await ensemble.end();
});

for (const isObserverEarly of [true, false]) {
  test(`a new ensemble ${isObserverEarly ? "gets a secret after" : "gets no secret before"} its observer's start`, async () => {
    const ensemble = new Ensemble({ observers: 1, settings: LONG_SESSIONS, latencyMs: 1 });
    const groups = [[4], [1, 2, 3]];
    for (const ids of isObserverEarly ? groups : groups.toReversed()) {
      for (const id of ids) await ensemble.member(id).start();
      await ensemble.run(20_000);
    }
    await ensemble.waitUntilServing();
    await assertPasswords(ensemble, { isPredictable: !isObserverEarly });
    await ensemble.end();
  });
}

test("an ensemble that has served without a secret gets none from a later leader, even without a transaction", async () => {
  const ensemble = await startWithoutSecret();
  await ensemble.end();
  for (const member of ensemble.members) await member.start();
  await ensemble.waitUntilServing();
  await assertPasswords(ensemble, { isPredictable: true });
  await ensemble.end();
});

for (const apacheId of [1, 4]) {
  test(`a new ensemble has no secret if member ${apacheId} announces no extension`, async () => {
    const ensemble = new Ensemble({ observers: 1, settings: LONG_SESSIONS });
    ensemble.member(apacheId).posesAsApache = true;
    for (const member of ensemble.members.toReversed()) await member.start();
    await ensemble.waitUntilServing();
    await assertPasswords(ensemble, { isPredictable: true });
    await ensemble.end();
  });
}

for (const standaloneEnabled of [true, false]) {
  test(`the secret of an unused server with standaloneEnabled=${standaloneEnabled} never reaches a new mixed ensemble`, async () => {
    const ensemble = new Ensemble({ settings: LONG_SESSIONS });
    const used = ensemble.member(3);
    const { clock, network } = ensemble;
    const own = {
      "server.3": `${used.host}:2888:3888`,
      standaloneEnabled,
      initLimit: 10,
      syncLimit: 5,
      dataDir: "/data",
      clientPort: 2181,
      preAllocSize: 0,
    };
    const { config } = parseConfig({
      myid: { file: "myid", text: "3" },
      overrides: Object.entries(own).map(([name, value]) => ({ name, value: String(value) })),
    });
    const environment = { clock, disk: used.disk, network: network.host(used.host) };
    const alone = await clock.runUntil(startServer({ config, logger: silentLogger, environment }));
    await ensemble.run(3000);
    await clock.runUntil(alone.stop());
    assert.ok(await used.read(SECRET_FILE));
    ensemble.member(1).posesAsApache = true;
    for (let round = 0; round < 2; round++) {
      for (const member of ensemble.members) await member.start();
      await ensemble.waitUntilServing();
      assert.equal(ensemble.leader, used);
      await assertPasswords(ensemble, { isPredictable: true });
      await ensemble.end();
    }
  });
}

test("a crash at any step of the first term loses no session, and all members agree on the secret", async () => {
  for (const victims of [[3], [1, 2, 3]]) {
    let hasServed = false;
    for (let delayMs = 0; !hasServed; delayMs++) {
      const ensemble = new Ensemble({ settings: LONG_SESSIONS, latencyMs: 1 });
      for (const member of ensemble.members) await member.start();
      await ensemble.run(delayMs);
      hasServed = ensemble.members.every(({ role }) => role !== null);
      const early = hasServed ? (await ensemble.client(ensemble.leader)).session : undefined;
      const hasDecided = ensemble.members.some(({ peer }) => peer.status().sessionPasswords?.issuesSecret);
      for (const id of victims) await ensemble.member(id).kill();
      await ensemble.run(3000);
      for (const id of victims) await ensemble.member(id).start();
      await ensemble.waitUntilServing();
      if (early !== undefined) for (const member of ensemble.members) assert.ok(await resume(ensemble, member, early));
      const hasSecret = ensemble.leader.peer.status().sessionPasswords?.issuesSecret === true;
      assert.ok(hasSecret || !(hasDecided || hasServed), `no secret after a crash at ${delayMs} ms`);
      await assertPasswords(ensemble, { isPredictable: !hasSecret });
      await ensemble.end();
    }
  }
});
