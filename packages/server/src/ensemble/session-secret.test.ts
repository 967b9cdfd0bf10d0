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
  const ensemble = await Ensemble.start({ settings: LONG_SESSIONS });
  let session = await rollingRestart(ensemble, GENERATE_SECRET, (await ensemble.client(ensemble.leader)).session);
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
  const ensemble = await Ensemble.start({ settings: LONG_SESSIONS });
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
