/** A resumption waits for a quorum, and its reads for a commit. That wait is the ensemble's, and must not count towards the session's timeout. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { exists } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

for (const role of ["leader", "follower"]) {
  for (const { timeOut, stallMs } of [
    { timeOut: 10_000, stallMs: 7000 },
    { timeOut: 4000, stallMs: 7000 },
  ]) {
    test(`a session of ${timeOut} ms has all of it left after its resumption on the ${role} took ${stallMs} ms`, async () => {
      const ensemble = await Ensemble.start({ settings: { tickTime: 2000 } });
      const { leader } = ensemble;
      const member = role === "leader" ? leader : (ensemble.followers[0] as Member);
      const { session } = await ensemble.client(member, { timeOut });
      for (const other of ensemble.members) if (other !== member) other.disk.syncDelayMs = stallMs;
      const client = await ensemble.connect(member);
      await client.handshake({ ...session, timeOut });
      for (const { disk } of ensemble.members) disk.syncDelayMs = 0;
      await ensemble.until("the client is answered", () => client.connectResponse !== undefined);
      assert.equal(client.connectResponse?.timeOut, timeOut);
      // The leader gets no later report of the session.
      if (member !== leader) await member.kill();
      await ensemble.run(timeOut - 100);
      assert.equal(leader.tree.sessions.has(session.sessionId), true);
      await ensemble.end();
    });
  }
}

test("a session does not expire while its reads wait for the record of its resumption", async () => {
  const ensemble = await Ensemble.start({ settings: { tickTime: 2000 } });
  const { leader, followers } = ensemble;
  const { session } = await ensemble.client(leader, { timeOut: 4000 });
  for (const { disk } of followers) disk.syncDelayMs = 8000;
  const client = await ensemble.client(leader, { ...session, timeOut: 4000 });
  for (const { disk } of followers) disk.syncDelayMs = 0;
  client.send(exists("/"));
  await ensemble.run(7000);
  assert.equal(client.replies.length, 0);
  await ensemble.run(2000);
  assert.equal(leader.tree.sessions.has(session.sessionId), true);
  assert.equal(await client.outcome(exists("/")), "OK");
  await ensemble.end();
});
