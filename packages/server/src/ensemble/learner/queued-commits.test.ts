/** A learner whose committed transactions wait in the committer's queue, because applying them takes several turns. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { create, exists, type RawClient, sync } from "@vivarium/test-support";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

const WRITES = 400;

/** The tick is long, because the clock of the slow learner runs ahead of the others. */
async function start(role: "follower" | "observer") {
  const ensemble = await Ensemble.start({ observers: 1, settings: { tickTime: 20_000, observerMasterPort: 2191 } });
  const learner = role === "observer" ? ensemble.member(4) : (ensemble.followers[0] as Member);
  const client = await ensemble.client(learner);
  return { ensemble, learner, client, committer: learner.peer.server.committer };
}

function sendWrites(client: RawClient): void {
  client.sendBatch(...Array.from({ length: WRITES }, (_, index) => create(`/n${index}`)));
}

/** Slows the learner down from its next transaction on, and calls `action` after that event-loop turn. */
function afterFirstTurn(ensemble: Ensemble, learner: Member, action: () => void): void {
  learner.onApplied = () => {
    learner.onApplied = () => {};
    learner.slowDown();
    ensemble.clock.defer(action);
  };
}

for (const role of ["follower", "observer"] as const) {
  test(`a sync waits for the queued commits on the ${role}`, async () => {
    const { ensemble, learner, client, committer } = await start(role);
    const writer = await ensemble.client(ensemble.leader);
    sendWrites(writer);
    let queued = 0;
    afterFirstTurn(ensemble, learner, () => {
      queued = committer.length;
      client.sendBatch(sync("/"), exists(`/n${WRITES - 1}`));
    });
    await ensemble.run(100);
    assert.ok(queued > 0);
    assert.deepEqual(
      client.replies.map(({ err }) => err),
      [0, 0],
    );
    await ensemble.end();
  });

  test(`the ${role} replies to its queued commits when it stops`, async () => {
    const { ensemble, learner, client, committer } = await start(role);
    const zxidBefore = learner.tree.lastProcessedZxid;
    sendWrites(client);
    let [queued, committed] = [0, 0];
    afterFirstTurn(ensemble, learner, () => {
      queued = committer.length;
      committed = queued + learner.tree.lastProcessedZxid - zxidBefore;
      void learner.peer.stop();
    });
    await ensemble.run(100);
    assert.ok(queued > 0 && client.replies.length >= committed, `${client.replies.length} of ${committed}`);
    await ensemble.end();
  });

  test(`the ${role} applies commits at once when their queue exceeds its limit`, async (t) => {
    setInternalSizes({ heavyWriteWindowBytes: 5000 });
    t.after(() => setInternalSizes({}));
    const { ensemble, learner, committer } = await start(role);
    let longest = 0;
    learner.onApplied = () => {
      longest = Math.max(longest, committer.length);
    };
    sendWrites(await ensemble.client(ensemble.leader));
    await ensemble.run(100);
    assert.ok(longest > 0 && longest < 20, `${longest} transactions were queued`);
    await ensemble.assertConverged();
    await ensemble.end();
  });
}

test("a follower that loses its leader keeps its queued commits", async () => {
  const { ensemble, learner } = await start("follower");
  const { leader } = ensemble;
  sendWrites(await ensemble.client(leader));
  afterFirstTurn(ensemble, learner, () => {
    learner.slowDown(0);
    void leader.kill();
  });
  await ensemble.run(100);
  await ensemble.waitUntilServing();
  assert.equal((await (await ensemble.client(learner)).call(exists(`/n${WRITES - 1}`))).err, 0);
  await ensemble.assertConverged();
  await ensemble.end();
});
