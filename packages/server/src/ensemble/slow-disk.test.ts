import assert from "node:assert/strict";
import { test } from "node:test";
import { create, exists } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";

for (const role of ["leader", "follower"]) {
  test(`a ${role} whose disk hangs ends its term before memory runs out, and rejoins with all acknowledged writes`, async () => {
    const ensemble = await Ensemble.start({ servers: 3, settings: { maxUnflushedBytes: 10_000 } });
    const slow = role === "leader" ? ensemble.leader : ensemble.followers[0];
    assert.ok(slow);
    const client = await ensemble.client(slow);
    slow.disk.syncDelayMs = 5000;
    for (let i = 0; i < 20 && !client.isClosed; i++) {
      client.send(create(`/n${i}`, { data: "x".repeat(1000) }));
      await ensemble.run(20);
    }
    assert.ok(client.isClosed && client.replies.length > 5);
    slow.disk.syncDelayMs = 0;
    await ensemble.waitUntilServing();
    assert.equal(await (await ensemble.client(slow)).outcome(exists(`/n${client.replies.length - 1}`)), "OK");
    await ensemble.assertConverged();
  });
}
