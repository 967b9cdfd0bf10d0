import assert from "node:assert/strict";
import { test } from "node:test";
import { setInternalSizes } from "@vivarium/core/base";
import { OpCode } from "@vivarium/core/protocol";
import { getChildren, multi, type RawClient } from "@vivarium/test-support";
import { LongSteps } from "./long-steps.ts";
import { Ensemble } from "./testing/ensemble.ts";

/** Each request is less work than this, but all of them together are more. */
setInternalSizes({ whileBusyCount: 20 });
const CLIENTS = 40;

for (const [kind, request] of [
  ["reads", getChildren("/")],
  ["writes", multi({ type: OpCode.setData, path: "/", data: null, version: -1 })],
] as const) {
  test(`the short ${kind} of many clients are not taken for one long step`, async (t) => {
    const ensemble = await Ensemble.start();
    const clients: RawClient[] = [];
    while (clients.length < CLIENTS) clients.push(await ensemble.client(ensemble.leader));
    const { mock } = t.mock.method(LongSteps.prototype, "whileBusy");
    for (const client of clients) client.send(request);
    await ensemble.run(1000);
    assert.ok(clients.every(({ replies }) => replies.length === 1));
    assert.equal(mock.callCount(), 0);
    await ensemble.end();
  });
}
