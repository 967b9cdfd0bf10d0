/** Tests which quorums are required while the outcome of a reconfiguration is unknown. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseMembership, type VersionedMembership } from "@vivarium/core/protocol";
import { Membership } from "./membership.ts";

function textOf(version: number, ids: readonly number[]): string {
  const lines = ids.map((id) => `server.${id}=s${id}:2888:3888:participant`);
  return [...lines, `version=${version.toString(16)}`].join("\n");
}

function membership(version: number, ids: readonly number[]): VersionedMembership {
  const parsed = parseMembership(textOf(version, ids));
  assert.ok(!("problem" in parsed));
  return parsed;
}

const createMembership = (next?: VersionedMembership, mayChange = true) =>
  new Membership({ id: 1, active: membership(1, [1, 2, 3]), next, mayChange });

const isQuorum = (membership: Membership, ...ids: number[]): boolean => membership.hasQuorum((id) => ids.includes(id));

/** A leader's epoch, in which nothing is committed yet. */
const start = { epoch: 1, delivered: 0 };

test("a quorum of both the active and the proposed membership is required until one is known to be committed", () => {
  const jointView = createMembership(membership(2, [3, 4, 5]));
  assert.deepEqual(
    [isQuorum(jointView, 1, 2), isQuorum(jointView, 4, 5), isQuorum(jointView, 2, 3, 4)],
    [false, false, true],
  );
  assert.deepEqual([jointView.version, jointView.text], [1, textOf(1, [1, 2, 3])]);
  assert.deepEqual([...jointView.members.keys()], [1, 2, 3, 4, 5]);

  jointView.beginTerm({ leads: true });
  assert.equal(jointView.newLeaderText, textOf(2, [3, 4, 5]));
  jointView.established(start);
  assert.deepEqual([isQuorum(jointView, 4, 5), jointView.version, jointView.text], [true, 2, textOf(2, [3, 4, 5])]);
  assert.deepEqual([...jointView.members.keys()], [3, 4, 5, 1], "this server stays in its own member map");
});

test("a joining server uses its proposed address, and reverts if the proposal is discarded", () => {
  const [joiner] = membership(0, [4]).members;
  const joinerView = new Membership({ id: 4, active: membership(1, [1, 2, 3]), joiner, mayChange: true });
  joinerView.propose(textOf(2, [1, 2, 4]).replace("s4:2888:3888", "s4:2999:3999"));
  assert.deepEqual(joinerView.self.addresses, [{ host: "s4", quorumPort: 2999, electionPort: 3999 }]);
  joinerView.onNewLeader(textOf(1, [1, 2, 3]));
  joinerView.established(start);
  assert.deepEqual(joinerView.self, joiner);
});

test("a proposed membership older than the active one is ignored", () => {
  assert.equal(isQuorum(createMembership(membership(0, [3, 4, 5])), 1, 2), true);
});

test("a proposed membership that the leader does not know is discarded", () => {
  const jointView = createMembership(membership(2, [3, 4, 5]));
  jointView.beginTerm({ leads: false });
  jointView.established(start);
  assert.equal(isQuorum(jointView, 1, 2), false, "an old leader does not send its membership");
  jointView.onNewLeader(textOf(1, [1, 2, 3]));
  assert.equal(isQuorum(jointView, 1, 2), false, "not before it is established");
  jointView.established(start);
  assert.deepEqual([isQuorum(jointView, 1, 2), jointView.version], [true, 1]);
});

test("the leader's last seen membership replaces a conflicting proposal", () => {
  const jointView = createMembership(membership(7, [3, 4, 5]));
  jointView.beginTerm({ leads: false });
  jointView.onNewLeader(textOf(5, [1, 6]));
  assert.deepEqual([isQuorum(jointView, 1, 2), isQuorum(jointView, 1, 2, 6)], [false, true]);
});

test("a reconfiguration takes effect at its commit, not when an Apache leader sends it in NEWLEADER", () => {
  const change = 0x100000004;
  const view = createMembership();
  view.beginTerm({ leads: false });
  view.onNewLeader(textOf(change, [1, 4]));
  view.established({ epoch: 1, delivered: 0x100000003 });
  assert.deepEqual([view.version, isQuorum(view, 1, 2), isQuorum(view, 1, 2, 4)], [1, false, true]);
  view.propose(textOf(change, [1, 4]));
  view.commit(0x100000003);
  assert.equal(view.version, 1);
  view.commit(change);
  assert.deepEqual([view.version, isQuorum(view, 1, 4), view.proposed], [change, true, null]);
});

test("another server's active membership is adopted if it is newer", () => {
  const view = createMembership();
  assert.equal(view.adoptIfNewer(textOf(1, [1])), false);
  assert.equal(view.adoptIfNewer("server.1=invalid"), false);
  assert.equal(view.adoptIfNewer("version=5"), false);
  assert.equal(view.adoptIfNewer(textOf(2, [1, 4])), true);
  assert.deepEqual([view.version, isQuorum(view, 1, 4), isQuorum(view, 1, 2)], [2, true, false]);
  const jointView = createMembership(membership(9, [1, 5]));
  jointView.adoptIfNewer(textOf(8, [1, 4]));
  assert.deepEqual(
    [isQuorum(jointView, 1, 4), isQuorum(jointView, 1, 4, 5)],
    [false, true],
    "a later proposal may be committed too",
  );
});

test("the first leader gives the membership a version", () => {
  const active = { ...membership(0, [1, 2, 3]), version: 0 };
  const view = new Membership({ id: 1, active, mayChange: true });
  view.beginTerm({ leads: true });
  view.beginEpoch(0x100000000);
  assert.equal(view.newLeaderText, textOf(0x100000000, [1, 2, 3]));
  assert.equal(view.version, 0);
  view.established(start);
  assert.equal(view.version, 0x100000000);
  view.beginEpoch(0x200000000);
  assert.equal(view.version, 0x100000000);
});

test("a server that changes address is contacted at both addresses, and listens on the active one", () => {
  const view = createMembership();
  const moved = textOf(2, [1, 2, 3]).replaceAll(":2888:", ":2999:");
  view.propose(moved);
  const ports = (id: number) => view.members.get(id)?.addresses.map(({ quorumPort }) => quorumPort);
  assert.deepEqual(
    [ports(1), ports(2), view.keepsLeader(1), view.keepsLeader(2)],
    [[2888], [2888, 2999], false, false],
  );
  view.commit(2);
  assert.deepEqual([ports(1), ports(2), view.keepsLeader(1)], [[2999], [2999], true]);
});

test("a removed server follows without voting", () => {
  const view = createMembership();
  view.adoptIfNewer(`${textOf(2, [2, 3]).replace("version", "server.1=s1:2888:3888:observer\nversion")}`);
  assert.equal(view.role, "observer");
  view.adoptIfNewer(textOf(3, [2, 3]));
  assert.deepEqual([view.role, view.isVoter(1), view.self.id], ["participant", false, 1]);
});

test("with reconfigEnabled=false only the configured membership is used", () => {
  const view = createMembership(membership(2, [3, 4, 5]), false);
  view.beginTerm({ leads: false });
  view.onNewLeader(textOf(3, [1]));
  view.established(start);
  view.propose(textOf(4, [1]));
  view.commit(4);
  assert.equal(view.adoptIfNewer(textOf(4, [1])), false);
  assert.deepEqual([view.text, view.newLeaderText, isQuorum(view, 1, 2)], [textOf(1, [1, 2, 3]), view.text, true]);
});
