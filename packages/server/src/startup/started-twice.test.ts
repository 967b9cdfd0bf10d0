// An operator accidentally starts a second server on the data directory of a running member.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Ensemble } from "../ensemble/testing/ensemble.ts";
import { ELECTION_PORT, hostOf, Member, QUORUM_PORT } from "../ensemble/testing/member.ts";

test("a second server on the same data directory fails to start, and writes nothing to the first server's audit log", async () => {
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
