/** An unexpected exception shuts a server down, in any role. The process never keeps running outside the ensemble. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InvariantError } from "@vivarium/core/base";
import { CreateMode } from "@vivarium/core/protocol";
import type { RawClient } from "@vivarium/test-support";
import { create, exists, setData, trackStop } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const SEQUENTIAL = { mode: CreateMode.PERSISTENT_SEQUENTIAL };
const WITHIN_MS = 2000;

function sendRequests(client: RawClient): void {
  if (!client.isClosed) client.sendBatch(create("/n-", SEQUENTIAL), exists("/"), setData("/", "x"));
}

for (const role of ["leader", "follower", "observer"] as const) {
  test(`a ${role} that throws shuts down and logs one error, and the other members keep serving`, async () => {
    for (let clockReads = 1; clockReads < 2000; clockReads = Math.ceil(clockReads * 1.7)) {
      const ensemble = await Ensemble.start({ observers: 1 });
      const victim = ensemble.members.find((member) => member.role === role) as Member;
      const client = await ensemble.client(victim);
      const stopResult = trackStop(victim.peer);
      victim.injectFault(clockReads);
      await ensemble.until(`a fault at clock read ${clockReads} stops the server`, () => {
        sendRequests(client);
        return stopResult.error !== undefined;
      });
      assert.ok(stopResult.error instanceof InvariantError, `${stopResult.error}`);
      await ensemble.until("the client is disconnected", () => client.isClosed, WITHIN_MS);
      await ensemble.clock.runUntil(victim.peer.stop().catch(() => {}));
      assert.deepEqual(victim.logged("error"), [
        "the server is shutting down because of an internal error; please report it",
      ]);
      await ensemble.restart(victim);
      await ensemble.assertConverged({ allowErrorsFrom: victim });
      await ensemble.end();
    }
  });
}

test("an onApplied hook that throws shuts its server down", async () => {
  const ensemble = await Ensemble.start();
  const [victim] = ensemble.followers as [Member];
  const stopResult = trackStop(victim.peer);
  victim.onApplied = () => {
    throw new Error("oops");
  };
  await (await ensemble.client(ensemble.leader)).call(create("/n"));
  assert.match(`${stopResult.error}`, /oops/);
  await ensemble.end();
});

test("an internal error while a failed commit point write is logged shuts the server down", async () => {
  const ensemble = await Ensemble.start();
  const [victim] = ensemble.followers as [Member];
  const stopResult = trackStop(victim.peer);
  victim.disk.fault = (_, path) => {
    if (!path.includes("commitPoint")) return null;
    victim.disk.fault = () => null;
    // The next clock read is that of the log throttle.
    victim.injectFault(1);
    return "EIO";
  };
  await ensemble.client(ensemble.leader);
  await ensemble.until("the server stops", () => stopResult.error !== undefined);
  assert.ok(stopResult.error instanceof InvariantError, `${stopResult.error}`);
  assert.match(stopResult.error.stack ?? "", /LogThrottle/);
  await ensemble.end();
});
