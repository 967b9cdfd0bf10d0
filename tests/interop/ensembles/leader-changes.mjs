// Curator's LeaderLatch through leader changes of three Vivarium servers. Each member has one client that holds a latch.
// The clients of the members that stay up must notice nothing, and during a handover none of their writes may fail.

import assert from "node:assert/strict";
import { join } from "node:path";
import { must } from "../lib/command.mjs";
import { superProperties, superUser } from "../lib/dump-tree.mjs";
import { startEnsemble } from "../lib/ensemble.mjs";
import { freePort } from "../lib/net.mjs";
import { cliPackageIn, repoDir } from "../lib/paths.mjs";
import { assertNoProblems, step, temporaryDir } from "../lib/suite.mjs";
import { testdata } from "../tls/stores.mjs";
import { LatchClients } from "./latch-clients.mjs";

/** @import { Member } from "../lib/ensemble.mjs" */

const config = { tickTime: 2000, initLimit: 10, syncLimit: 5, reconfigEnabled: true };
/** Only `--long` runs with the defaults of these timeouts, which a busy machine can exceed. */
const longTimeouts = { connectionHoldMs: 10_000, leaderTransferTimeoutMs: 10_000 };

const pemStores = (prefix, owner) => ({
  [`${prefix}keyStore.location`]: testdata(`${owner}.pem`),
  [`${prefix}trustStore.location`]: testdata("ca.pem"),
});
const tls = {
  server: { sslQuorum: true, ...pemStores("ssl.", "server"), ...pemStores("ssl.quorum.", "server") },
  client: {
    "zookeeper.client.secure": true,
    "zookeeper.clientCnxnSocket": "org.apache.zookeeper.ClientCnxnSocketNetty",
    ...pemStores("zookeeper.ssl.", "bob"),
  },
};

/** @param {Member} leader */
function moveLeader({ port }) {
  const bin = join(cliPackageIn(repoDir), "bin", "vivarium.js");
  const env = { ...process.env, VIVARIUM_AUTH: superUser };
  return must(process.execPath, [bin, "member", "move-leader", "--server", `127.0.0.1:${port}`], { env });
}

/**
 * `longRounds` is the number of rounds with `--long`.
 * @type {{title: string, longRounds: number, isHandover: boolean, leaderStaysUp: boolean,
 *   cause: (leader: Member) => Promise<unknown>}[]}
 */
const changes = [
  { title: "SIGKILL", longRounds: 20, isHandover: false, leaderStaysUp: false, cause: (leader) => leader.kill() },
  { title: "SIGTERM", longRounds: 10, isHandover: true, leaderStaysUp: false, cause: (leader) => leader.stop() },
  { title: "move-leader", longRounds: 10, isHandover: true, leaderStaysUp: true, cause: moveLeader },
];

/** @param {{t: import("node:test").TestContext, long: boolean, verbose: boolean, isSecure: boolean}} options */
async function changeLeaders({ t, long, verbose, isSecure }) {
  const ensemble = await startEnsemble({
    kind: () => "vivarium",
    start: false,
    dir: temporaryDir(),
    config: { ...config, ...(!long && longTimeouts), ...(isSecure && tls.server) },
    properties: superProperties,
  });
  t.after(() => ensemble.kill());
  // `member move-leader` needs the members' client addresses.
  const lines = Object.fromEntries(ensemble.members.map((member) => ensemble.lineOf(member).split("=")));
  for (const member of ensemble.members)
    member.config = { ...lines, ...(isSecure && { secureClientPort: await freePort() }) };
  const clients = await LatchClients.start(isSecure ? tls.client : {});
  t.after(() => clients.kill());

  /** @type {Map<Member, import("./latch-clients.mjs").LatchClient>} */
  const holders = new Map();
  const startMissing = async () => {
    await ensemble.start();
    for (const member of ensemble.members.filter((each) => !holders.has(each)))
      holders.set(member, await clients.hold(member.config.secureClientPort ?? member.port, `/latch-${member.sid}`));
  };

  /** @param {(typeof changes)[number]} change */
  const runRound = async ({ isHandover, leaderStaysUp, cause }, round) => {
    await startMissing();
    const leader = await ensemble.leader();
    if (!leaderStaysUp) {
      await holders.get(leader).close();
      holders.delete(leader);
    }
    // A crash disconnects a client that has a write in flight.
    if (isHandover) await Promise.all([...holders.values()].map((holder) => holder.startWriting()));
    await cause(leader);
    await Promise.all(ensemble.running.map((member) => member.serving()));
    assert.notEqual((await ensemble.leader()).sid, leader.sid);
    await Promise.all([...holders.values()].map((holder) => holder.check()));
    const problems = [...holders].flatMap(([{ sid }, { disturbances }]) =>
      disturbances.map((event) => `round ${round}, server ${leader.sid} led, client of server ${sid}: ${event}`),
    );
    if (verbose && problems.length > 0)
      for (const { sid, process } of ensemble.members) console.log(`--- server ${sid}\n${process.output.slice(-5000)}`);
    assertNoProblems(problems);
  };

  for (const change of changes) {
    const rounds = long ? change.longRounds : 2;
    await step(t, `${change.title}, ${rounds} times`, async () => {
      for (let round = 1; round <= rounds; round++) await runRound(change, round);
    });
  }
}

export const leaderChanges = [false, true].map((isSecure) => ({
  title: `leader changes: Curator keeps its connections and latches${isSecure ? " over TLS" : ""}`,
  run: (options) => changeLeaders({ ...options, isSecure }),
}));
