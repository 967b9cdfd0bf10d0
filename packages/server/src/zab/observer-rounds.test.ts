/** Tests leader election on an observer that receives votes from different rounds, as in a network partition. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOTIFICATION_VERSION, ServerState } from "@vivarium/core/protocol";
import { FastLeaderElection } from "./fast-leader-election.ts";
import { membershipOf } from "./testing/membership-of.ts";

test("an observer returns to a voter's earlier round once per interval, so notifications do not multiply", () => {
  const machine = new FastLeaderElection({ id: 4, participant: false, membership: membershipOf([1, 2, 3]) });
  machine.step({ type: "look", zxid: 5, peerEpoch: 1 }, 0);
  /** Delivers a voter's notification, and returns the rounds that the observer broadcasts in response. */
  const receive = (from: number, electionEpoch: number, nowMs: number): number[] => {
    const vote = { leader: from, zxid: 9, electionEpoch, peerEpoch: 1 };
    const notification = { ...vote, state: ServerState.LOOKING, version: NOTIFICATION_VERSION, config: null };
    const outputs = machine.step({ type: "notification", from, notification }, nowMs);
    return [
      ...new Set(outputs.flatMap((output) => (output.type === "notify" ? output.notification.electionEpoch : []))),
    ];
  };
  const announced = [
    receive(1, 4, 0),
    receive(2, 1, 1),
    receive(1, 4, 2),
    receive(2, 1, 3),
    receive(1, 4, 4),
    receive(2, 1, 201),
  ];
  assert.deepEqual(announced, [[4], [1], [4], [], [], [1]]);
});
