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

const make = (next?: VersionedMembership, mayChange = true) =>
  new Membership({ id: 1, active: membership(1, [1, 2, 3]), next, mayChange });

const decides = (membership: Membership, ...ids: number[]): boolean => membership.hasQuorum((id) => ids.includes(id));

/** A leader's epoch, in which nothing is committed yet. */
const start = { epoch: 1, delivered: 0 };

test("a quorum of both the active and the proposed membership is required until one is known to be committed", () => {
  const both = make(membership(2, [3, 4, 5]));
  assert.deepEqual([decides(both, 1, 2), decides(both, 4, 5), decides(both, 2, 3, 4)], [false, false, true]);
  assert.deepEqual([both.version, both.text], [1, textOf(1, [1, 2, 3])]);
  assert.deepEqual([...both.members.keys()], [1, 2, 3, 4, 5]);

  both.beginTerm({ leads: true });
  assert.equal(both.newLeaderText, textOf(2, [3, 4, 5]));
  both.established(start);
  assert.deepEqual([decides(both, 4, 5), both.version, both.text], [true, 2, textOf(2, [3, 4, 5])]);
  assert.deepEqual([...both.members.keys()], [3, 4, 5, 1], "this server stays in its own member map");
});

test("a joining server uses its proposed address, and reverts if the proposal is discarded", () => {
  const [joiner] = membership(0, [4]).members;
  const four = new Membership({ id: 4, active: membership(1, [1, 2, 3]), joiner, mayChange: true });
  four.propose(textOf(2, [1, 2, 4]).replace("s4:2888:3888", "s4:2999:3999"));
  assert.deepEqual(four.self.addresses, [{ host: "s4", quorumPort: 2999, electionPort: 3999 }]);
  four.onNewLeader(textOf(1, [1, 2, 3]));
  four.established(start);
  assert.deepEqual(four.self, joiner);
});

test("a proposed membership older than the active one is ignored", () => {
  assert.equal(decides(make(membership(0, [3, 4, 5])), 1, 2), true);
});

test("a proposed membership that the leader does not know is discarded", () => {
  const both = make(membership(2, [3, 4, 5]));
  both.beginTerm({ leads: false });
  both.established(start);
  assert.equal(decides(both, 1, 2), false, "an old leader does not send its membership");
  both.onNewLeader(textOf(1, [1, 2, 3]));
  assert.equal(decides(both, 1, 2), false, "not before it is established");
  both.established(start);
  assert.deepEqual([decides(both, 1, 2), both.version], [true, 1]);
});

test("the leader's last seen membership replaces a conflicting proposal", () => {
  const both = make(membership(7, [3, 4, 5]));
  both.beginTerm({ leads: false });
  both.onNewLeader(textOf(5, [1, 6]));
  assert.deepEqual([decides(both, 1, 2), decides(both, 1, 2, 6)], [false, true]);
});

test("a reconfiguration takes effect at its commit, not when an Apache leader sends it in NEWLEADER", () => {
  const change = 0x100000004;
  const one = make();
  one.beginTerm({ leads: false });
  one.onNewLeader(textOf(change, [1, 4]));
  one.established({ epoch: 1, delivered: 0x100000003 });
  assert.deepEqual([one.version, decides(one, 1, 2), decides(one, 1, 2, 4)], [1, false, true]);
  one.propose(textOf(change, [1, 4]));
  one.commit(0x100000003);
  assert.equal(one.version, 1);
  one.commit(change);
  assert.deepEqual([one.version, decides(one, 1, 4), one.proposed], [change, true, null]);
});

test("another server's active membership is adopted if it is newer", () => {
  const one = make();
  assert.equal(one.adoptIfNewer(textOf(1, [1])), false);
  assert.equal(one.adoptIfNewer("server.1=invalid"), false);
  assert.equal(one.adoptIfNewer("version=5"), false);
  assert.equal(one.adoptIfNewer(textOf(2, [1, 4])), true);
  assert.deepEqual([one.version, decides(one, 1, 4), decides(one, 1, 2)], [2, true, false]);
  const both = make(membership(9, [1, 5]));
  both.adoptIfNewer(textOf(8, [1, 4]));
  assert.deepEqual(
    [decides(both, 1, 4), decides(both, 1, 4, 5)],
    [false, true],
    "a later proposal may be committed too",
  );
});

test("the first leader gives the membership a version", () => {
  const active = { ...membership(0, [1, 2, 3]), version: 0 };
  const one = new Membership({ id: 1, active, mayChange: true });
  one.beginTerm({ leads: true });
  one.beginEpoch(0x100000000);
  assert.equal(one.newLeaderText, textOf(0x100000000, [1, 2, 3]));
  assert.equal(one.version, 0);
  one.established(start);
  assert.equal(one.version, 0x100000000);
  one.beginEpoch(0x200000000);
  assert.equal(one.version, 0x100000000);
});

test("a server that changes address is contacted at both addresses, and listens on the active one", () => {
  const one = make();
  const moved = textOf(2, [1, 2, 3]).replaceAll(":2888:", ":2999:");
  one.propose(moved);
  const ports = (id: number) => one.members.get(id)?.addresses.map(({ quorumPort }) => quorumPort);
  assert.deepEqual([ports(1), ports(2), one.keepsLeader(1), one.keepsLeader(2)], [[2888], [2888, 2999], false, false]);
  one.commit(2);
  assert.deepEqual([ports(1), ports(2), one.keepsLeader(1)], [[2999], [2999], true]);
});

test("a removed server follows without voting", () => {
  const one = make();
  one.adoptIfNewer(`${textOf(2, [2, 3]).replace("version", "server.1=s1:2888:3888:observer\nversion")}`);
  assert.equal(one.role, "observer");
  one.adoptIfNewer(textOf(3, [2, 3]));
  assert.deepEqual([one.role, one.isVoter(1), one.self.id], ["participant", false, 1]);
});

test("with reconfigEnabled=false only the configured membership is used", () => {
  const one = make(membership(2, [3, 4, 5]), false);
  one.beginTerm({ leads: false });
  one.onNewLeader(textOf(3, [1]));
  one.established(start);
  one.propose(textOf(4, [1]));
  one.commit(4);
  assert.equal(one.adoptIfNewer(textOf(4, [1])), false);
  assert.deepEqual([one.text, one.newLeaderText, decides(one, 1, 2)], [textOf(1, [1, 2, 3]), one.text, true]);
});
