/** Tests leader election on a member that abstains, such as a member under repair. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_VOTE, NOTIFICATION_VERSION, ServerState } from "@vivarium/core/protocol";
import type { ElectionOutput } from "./election-io.ts";
import { FastLeaderElection } from "./fast-leader-election.ts";
import { membershipOf } from "./testing/membership-of.ts";

const { LOOKING, FOLLOWING, LEADING, OBSERVING } = ServerState;

type Received = readonly [from: number, state: ServerState, leader: number];

function receive(machine: FastLeaderElection, notifications: readonly Received[]): ElectionOutput[] {
  return notifications.flatMap(([from, state, leader]) => {
    const vote = { leader, zxid: 9, electionEpoch: 1, peerEpoch: 1 };
    const notification = { ...vote, state, version: NOTIFICATION_VERSION, config: null };
    return machine.step({ type: "notification", from, notification }, 0);
  });
}

/** The abstaining member is server 1 of three. */
const cases: { name: string; notifications: Received[]; leader?: number }[] = [
  {
    name: "does not support a candidate",
    notifications: [
      [2, LOOKING, 2],
      [3, LOOKING, 3],
    ],
  },
  { name: "does not complete a leader's quorum", notifications: [[3, LEADING, 3]] },
  {
    name: "does not become leader when other servers still follow it",
    notifications: [
      [2, FOLLOWING, 1],
      [3, FOLLOWING, 1],
    ],
  },
  {
    name: "forgets a follower that has lost its leader",
    notifications: [
      [2, FOLLOWING, 3],
      [2, LOOKING, 2],
      [3, LEADING, 3],
    ],
  },
  {
    name: "finds the elected leader, and does not report it to a LOOKING server",
    notifications: [
      [2, FOLLOWING, 3],
      [3, LEADING, 3],
      [2, LOOKING, 2],
    ],
    leader: 3,
  },
];

for (const { name, notifications, leader } of cases) {
  test(`an abstaining member ${name}`, () => {
    const machine = new FastLeaderElection({ id: 1, participant: true, membership: membershipOf([1, 2, 3]) });
    const outputs: ElectionOutput[] = machine.step({ type: "look", zxid: 5, peerEpoch: 1, abstains: true }, 0);
    outputs.push(...receive(machine, notifications));
    outputs.push(...machine.step({ type: "tick" }, 10_000));
    const sent = outputs.flatMap((output) => (output.type === "notify" ? [output.notification] : []));
    assert.notEqual(sent.length, 0);
    for (const notification of sent) assert.deepEqual([notification.state, notification.leader], [LOOKING, NO_VOTE]);
    const elected = outputs.flatMap((output) =>
      output.type === "elected" ? [[output.state, output.vote.leader]] : [],
    );
    assert.deepEqual(elected, leader === undefined ? [] : [[OBSERVING, leader]]);
  });
}

const lateVoters: { name: string; notifications: Received[] }[] = [
  { name: "was down during the election", notifications: [] },
  {
    name: "restarted after it had reported the leader",
    notifications: [
      [2, FOLLOWING, 5],
      [2, LOOKING, 2],
    ],
  },
  { name: "followed another leader", notifications: [[2, FOLLOWING, 4]] },
];

for (const { name, notifications } of lateVoters) {
  test(`an abstaining member queries a voter that ${name}, until it reports the leader`, () => {
    const machine = new FastLeaderElection({ id: 1, participant: true, membership: membershipOf([1, 2, 3, 4, 5]) });
    const query = (nowMs: number) =>
      machine
        .step({ type: "queryVoters" }, nowMs)
        .map(
          (output) => output.type === "notify" && [output.to, output.notification.state, output.notification.leader],
        );
    machine.step({ type: "look", zxid: 5, peerEpoch: 1, abstains: true }, 0);
    receive(machine, [[3, FOLLOWING, 5], [4, FOLLOWING, 5], [5, LEADING, 5], ...notifications]);
    assert.deepEqual(machine.votersNotReporting(5), [2]);
    assert.deepEqual(query(0), [[2, LOOKING, NO_VOTE]]);
    assert.deepEqual(query(100), [], "queries are rate-limited");
    assert.deepEqual(query(1000), [[2, LOOKING, NO_VOTE]]);

    receive(machine, [[2, FOLLOWING, 5]]);
    assert.deepEqual(machine.votersNotReporting(5), []);
    assert.deepEqual(query(2000), []);
    assert.equal(machine.state, OBSERVING);
  });
}
