import assert from "node:assert/strict";
import { test } from "node:test";
import { Ensemble } from "../testing/ensemble.ts";

test("a leader with fastFailover warns about a member that lacks the setting", async () => {
  const ensemble = await Ensemble.start({ settings: { fastFailover: true } });
  const member = ensemble.member(1);
  member.settings = { fastFailover: false };
  await ensemble.restart(member);
  await ensemble.run(1000);
  const warning = ensemble.leader.logs.records.findLast(({ message }) => message.includes("fastFailover"));
  assert.match(warning?.message ?? "", /not every server has announced fastFailover/);
  assert.equal(warning?.fields["servers"], "1");
  await ensemble.end();
});
