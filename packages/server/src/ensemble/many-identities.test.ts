/**
 * Any client can add digest identities, and a follower forwards all identities of a connection with each of its writes.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { MAX_IDENTITIES } from "@vivarium/core/protocol";
import { auth, create } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";

const cases = {
  // The client's IP address counts as the first identity.
  "too many": { allowed: MAX_IDENTITIES - 1, name: "u" },
  "too long": { allowed: 2, name: "u".repeat(50_000) },
};

for (const [description, { allowed, name }] of Object.entries(cases)) {
  test(`identities that are ${description} fail only the client's connection, not the follower's connection to the leader`, async () => {
    const ensemble = await Ensemble.start({ servers: 3 });
    const follower = ensemble.members.find((member) => member !== ensemble.leader);
    assert.ok(follower);
    const [greedy, other] = [await ensemble.client(follower), await ensemble.client(follower)];
    for (let i = 0; i < allowed; i++) greedy.send(auth("digest", `${name}${i}:x`));
    assert.equal(await greedy.outcome(create("/greedy")), "OK");
    greedy.take();
    assert.equal(await greedy.outcome(auth("digest", `${name}:x`)), "AUTHFAILED");
    assert.equal(await other.outcome(create("/other")), "OK");
  });
}

test("writes with large identities are forwarded a few at a time, and all succeed", async (t) => {
  setInternalSizes({ heavyWriteWindowBytes: 100_000 });
  t.after(() => setInternalSizes({}));
  const ensemble = await Ensemble.start({ servers: 3 });
  const [follower] = ensemble.followers;
  assert.ok(follower);
  const client = await ensemble.client(follower);
  await client.call(auth("digest", `${"u".repeat(20_000)}:x`));
  const { server } = follower.peer;
  const inFlight: number[] = [];
  server.tree.watches.addPersistent("/", { id: 0, process: () => inFlight.push(server.dispatcher.outstanding) }, 1);
  const xids = Array.from({ length: 20 }, (_, i) => client.send(create(`/n${i}`)));
  await ensemble.until("all writes have succeeded", () => xids.every((xid) => client.replyTo(xid)?.err === 0));
  assert.equal(Math.max(...inFlight), 5);
});
