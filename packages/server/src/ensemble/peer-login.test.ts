/** SASL authentication between servers, and enabling it with rolling restarts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";

const module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
const jaas = `QuorumServer { ${module} user_zk="secret"; }; QuorumLearner { ${module} username="zk" password="secret"; };`;
const saslEnabled = { "quorum.auth.enableSasl": true };
const learnerRequiresSasl = { ...saslEnabled, "quorum.auth.learnerRequireSasl": true };
const serverRequiresSasl = { ...learnerRequiresSasl, "quorum.auth.serverRequireSasl": true };

test("servers with quorum SASL elect a leader and fail over, and a server without SASL cannot join", async () => {
  const ensemble = await Ensemble.start({ jaas, settings: serverRequiresSasl });
  const client = await ensemble.client(ensemble.leader);
  assert.equal(await client.outcome(create("/a")), "OK");
  const oldLeader = ensemble.leader;
  await oldLeader.kill();
  await ensemble.waitUntilServing();
  assert.equal(await (await ensemble.client(ensemble.leader)).outcome(exists("/a")), "OK");
  Object.assign(oldLeader.settings, { "quorum.auth.enableSasl": false, ...saslOptional });
  await oldLeader.start();
  await ensemble.run(5000);
  assert.equal(oldLeader.role, null);
  Object.assign(oldLeader.settings, serverRequiresSasl);
  await ensemble.restart(oldLeader);
  await ensemble.assertConverged();
  await ensemble.end();
});

const saslOptional = { "quorum.auth.learnerRequireSasl": false, "quorum.auth.serverRequireSasl": false };

test("quorum SASL can be enabled in three rolling restarts while the ensemble keeps serving", async () => {
  const ensemble = await Ensemble.start({ jaas });
  let count = 0;
  for (const settings of [saslEnabled, learnerRequiresSasl, serverRequiresSasl]) {
    for (const member of ensemble.members) {
      Object.assign(member.settings, settings);
      await ensemble.restart(member);
      await ensemble.waitUntilServing();
      const client = await ensemble.client(ensemble.leader);
      assert.equal(await client.outcome(create(`/n${count++}`)), "OK");
    }
  }
  await ensemble.assertConverged();
  await ensemble.end();
});
