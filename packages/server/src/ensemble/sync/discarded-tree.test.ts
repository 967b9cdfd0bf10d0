// A member with a full tree has no memory for a second one, so nothing may refer to the tree that a snapshot replaces.
import assert from "node:assert/strict";
import { test } from "node:test";
import { closeSession, create, getData, setData } from "@vivarium/test-support";
import { NodeMemoryGauge } from "../../memory/index.ts";
import { Ensemble } from "../testing/ensemble.ts";
import type { Member } from "../testing/member.ts";

/** More transactions than the committed log holds. */
const WRITES = 600;
const FEATURES = {
  "the default settings": {},
  "metrics and path statistics": { "metrics.perNamespace": true, "pathStats.enabled": true },
  fastFailover: { fastFailover: true },
};

/** Leaves no client or session behind, because an in-memory connection refers to its other end, unlike a socket. */
async function useSession(ensemble: Ensemble, member: Member): Promise<void> {
  const client = await ensemble.client(member);
  await client.call(create("/a"));
  await client.call(getData("/a", true));
  await client.call(closeSession);
}

/** Collects repeatedly, because V8's background compiler holds objects while it optimizes a function that uses them. */
async function isCollected(reference: WeakRef<object>): Promise<boolean> {
  for (let attempt = 0; attempt < 100; attempt++) {
    // A WeakRef keeps its target until the end of the event-loop turn in which it was used.
    await new Promise(setImmediate);
    new NodeMemoryGauge().collector?.collect();
    if (reference.deref() === undefined) return true;
  }
  return false;
}

for (const role of ["leader", "follower", "observer"]) {
  for (const [features, settings] of Object.entries(FEATURES)) {
    test(`a partitioned ${role} frees its tree before it has the snapshot, with ${features}`, async () => {
      let latencyMs = 0;
      const ensemble = await Ensemble.start({
        observers: 1,
        settings: { snapshotSizeFactor: -1, ...settings },
        latencyMs: () => latencyMs,
      });
      const member = ensemble.members.find((one) => one.role === role) ?? assert.fail();
      await useSession(ensemble, member);
      const nodes = new WeakRef(member.tree.nodes);

      ensemble.isolate(member);
      await ensemble.until("the member stops serving", () => member.role === null);
      await ensemble.waitUntilServing(ensemble.members.filter((one) => one !== member));
      const writer = await ensemble.client(ensemble.leader);
      writer.sendBatch(...Array.from({ length: WRITES }, (_, i) => create(`/n${i}`, { data: "x".repeat(1000) })));
      await ensemble.until("the nodes are created", () => writer.replies.length === WRITES);
      await writer.call(setData("/a", ""));
      latencyMs = 20;
      ensemble.heal();
      await ensemble.until("the member receives a snapshot", () => member.peer.database.isTreeDiscarded);

      assert.ok(await isCollected(nodes), "the old tree is still in memory");
      await ensemble.waitUntilServing();
      await ensemble.end();
    });
  }
}
