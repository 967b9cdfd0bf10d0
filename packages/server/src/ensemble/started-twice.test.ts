// A member that somebody starts a second time by mistake, on the data of the one that runs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Ensemble } from "./testing/ensemble.ts";
import { ELECTION_PORT, hostOf, Member, QUORUM_PORT } from "./testing/member.ts";

test("the second one is refused, and has written nothing into the audit log of the first", async () => {
  const settings = { "audit.enable": true, "audit.file": "/audit.log" };
  const { clock, network, members } = await Ensemble.start({ settings });
  const [first] = members;
  assert.ok(first !== undefined);
  const servers = [1, 2, 3].map((id) => [`server.${id}`, `${hostOf(id)}:${QUORUM_PORT}:${ELECTION_PORT}`]);
  const second = new Member({ id: 1, clock, network, settings: { ...Object.fromEntries(servers), ...settings } });
  second.disk = first.disk;
  await assert.rejects(second.start(), / is in use by /);
  for (const member of members) await member.stop();
  const audited = await first.read("/audit.log");
  assert.deepEqual(audited?.match(/operation=\w+/g), ["operation=serverStart", "operation=serverStop"]);
});
