/** A server that has thrown, wherever and in whatever role, is down: never up without a part in the ensemble. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InvariantError } from "@vivarium/core/base";
import { CreateMode } from "@vivarium/core/protocol";
import type { RawClient } from "@vivarium/test-support";
import { create, endOf, exists, setData } from "@vivarium/test-support";
import { Ensemble } from "./testing/ensemble.ts";
import type { Member } from "./testing/member.ts";

const SEQUENTIAL = { mode: CreateMode.PERSISTENT_SEQUENTIAL };
const WITHIN_MS = 2000;

function work(client: RawClient): void {
  if (!client.isClosed) client.sendTogether(create("/n-", SEQUENTIAL), exists("/"), setData("/", "x"));
}

for (const role of ["leader", "follower", "observer"] as const) {
  test(`a ${role} that throws is down, with one line that says why, and the others go on`, async () => {
    for (let looks = 1; looks < 2000; looks = Math.ceil(looks * 1.7)) {
      const ensemble = await Ensemble.start({ observers: 1 });
      const victim = ensemble.members.find((member) => member.role === role) as Member;
      const client = await ensemble.client(victim);
      const end = endOf(victim.peer);
      victim.plantFault(looks);
      await ensemble.until(`look ${looks} ends it`, () => {
        work(client);
        return end.error !== undefined;
      });
      assert.ok(end.error instanceof InvariantError, `${end.error}`);
      await ensemble.until("its client is let go", () => client.isClosed, WITHIN_MS);
      await ensemble.clock.runUntil(victim.peer.stop().catch(() => {}));
      assert.deepEqual(victim.said("error"), [
        "the server is shutting down because of an internal error; please report it",
      ]);
      await ensemble.restart(victim);
      await ensemble.agree({ excused: victim });
      await ensemble.end();
    }
  });
}

test("whoever looks on at what is applied, and throws, ends the server that it looks at", async () => {
  const ensemble = await Ensemble.start();
  const [victim] = ensemble.followers as [Member];
  const end = endOf(victim.peer);
  victim.onApplied = () => {
    throw new Error("oops");
  };
  await (await ensemble.client(ensemble.leader)).call(create("/n"));
  assert.match(`${end.error}`, /oops/);
  await ensemble.end();
});
