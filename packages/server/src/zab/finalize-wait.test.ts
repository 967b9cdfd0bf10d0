/** Tests when an election that has a quorum still waits for a better vote. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOTIFICATION_VERSION, parseMembership, ServerState } from "@vivarium/core/protocol";
import { FastLeaderElection } from "./fast-leader-election.ts";
import { Membership } from "./membership.ts";

function membershipText(voters: readonly number[], version: number): string {
  return [...voters.map((id) => `server.${id}=10.0.0.${id}:2888:3888:participant`), `version=${version}`].join("\n");
}

function memberOfTwo(id: number): Membership {
  const active = parseMembership(membershipText([1, 2], 8));
  assert.ok(!("problem" in active));
  return new Membership({ id, active, mayChange: true });
}

const cases = [
  { name: "ends at once when all voters agree", proposed: null, leader: 2 },
  // If server 1 followed server 2 at once, server 3 would never get the vote that it needs, in this or any later round.
  { name: "waits for a voter that only a peer's proposed membership has", proposed: [1, 2, 3], leader: 3 },
];

for (const { name, proposed, leader } of cases) {
  test(`an election ${name}`, () => {
    const peer = memberOfTwo(2);
    if (proposed !== null) peer.propose(membershipText(proposed, 9));
    const machine = new FastLeaderElection({ id: 1, participant: true, membership: memberOfTwo(1) });
    machine.step({ type: "look", zxid: 8, peerEpoch: 1 }, 0);
    for (const candidate of [2, leader]) {
      const vote = { leader: candidate, zxid: 9, electionEpoch: 1, peerEpoch: 1, state: ServerState.LOOKING };
      const notification = { ...vote, version: NOTIFICATION_VERSION, config: peer.notificationText };
      machine.step({ type: "notification", from: 2, notification }, 0);
    }
    if (proposed !== null) machine.step({ type: "tick" }, 1000);
    assert.deepEqual([machine.state, machine.vote.leader], [ServerState.FOLLOWING, leader]);
  });
}
