/** SASL authentication between servers, and enabling it with rolling restarts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";

const module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
const jaas = `QuorumServer { ${module} user_zk="secret"; }; QuorumLearner { ${module} username="zk" password="secret"; };`;
const enabled = { "quorum.auth.enableSasl": true };
const logsIn = { ...enabled, "quorum.auth.learnerRequireSasl": true };
const strict = { ...logsIn, "quorum.auth.serverRequireSasl": true };

test("servers with quorum SASL elect a leader and fail over, and a server without SASL cannot join", async () => {
  const ensemble = await Ensemble.start({ jaas, settings: strict });
  const client = await ensemble.client(ensemble.leader);
  assert.equal(await client.outcome(create("/a")), "OK");
  const old = ensemble.leader;
  await old.kill();
  await ensemble.serving();
  assert.equal(await (await ensemble.client(ensemble.leader)).outcome(exists("/a")), "OK");
  Object.assign(old.settings, { "quorum.auth.enableSasl": false, ...off });
  await old.start();
  await ensemble.run(5000);
  assert.equal(old.role, null);
  Object.assign(old.settings, strict);
  await ensemble.restart(old);
  await ensemble.assertConverged();
  await ensemble.end();
});

const off = { "quorum.auth.learnerRequireSasl": false, "quorum.auth.serverRequireSasl": false };

test("quorum SASL can be enabled in three rolling restarts while the ensemble keeps serving", async () => {
  const ensemble = await Ensemble.start({ jaas });
  let count = 0;
  for (const settings of [enabled, logsIn, strict]) {
    for (const member of ensemble.members) {
      Object.assign(member.settings, settings);
      await ensemble.restart(member);
      await ensemble.serving();
      const client = await ensemble.client(ensemble.leader);
      assert.equal(await client.outcome(create(`/n${count++}`)), "OK");
    }
  }
  await ensemble.assertConverged();
  await ensemble.end();
});
