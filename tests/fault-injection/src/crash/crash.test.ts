import assert from "node:assert/strict";
import { test } from "node:test";
import { ErrorCode } from "@vivarium/core/protocol";
import { Model } from "./model.ts";
import type { Observation, ObservedNode } from "./observation.ts";
import type { Action, Operation } from "./operation.ts";
import { InvariantViolation, reconcile } from "./reconcile.ts";
import { runCrashTest } from "./standalone-crash.ts";

const SESSION = 7n;
const bytes = (text: string) => new Uint8Array(Buffer.from(text));
const create = (path: string, overrides = {}): Action & { kind: "create" } => ({
  kind: "create",
  path,
  data: bytes(path),
  ephemeral: false,
  sequential: false,
  withStat: false,
  ...overrides,
});
const operation = (action: Action, zxid?: number): Operation => ({ action, stamp: { zxid }, sessionId: SESSION });
const model = (...actions: Action[]) => {
  const result = new Model("/w", { zxid: 1 });
  actions.forEach((action, index) => {
    result.apply(operation(action, index + 2));
  });
  return result;
};

/** Returns the tree that a client would observe in this state. */
function observationOf(state: Model): Map<string, ObservedNode> {
  const unknown = 99;
  const entries = [...state.nodes].map(([path, node]): [string, ObservedNode] => {
    const numChildren = node.children.size;
    const stat = {
      czxid: node.created.zxid ?? unknown,
      mzxid: node.modified.zxid ?? unknown,
      ctime: 5,
      mtime: 5,
      version: node.version,
      cversion: 2 * node.creates - numChildren,
      aversion: 0,
      ephemeralOwner: node.owner,
      dataLength: node.data.length,
      numChildren,
      pzxid: node.childrenChanged.zxid ?? unknown,
    };
    return [path, { data: node.data, stat }];
  });
  return new Map(entries);
}

const a = create("/w/a");
const setA: Action = { kind: "setData", path: "/w/a", data: bytes("new"), version: -1 };
const deleteA: Action = { kind: "delete", path: "/w/a", version: -1 };
const createTwo: Action = { kind: "multi", changes: [create("/w/b"), create("/w/c")] };

const validCases: { name: string; acknowledged: Action[]; inDoubt: Action[]; applied: Action[] }[] = [
  { name: "nothing in doubt", acknowledged: [a], inDoubt: [], applied: [] },
  { name: "none applied", acknowledged: [a], inDoubt: [setA, deleteA], applied: [] },
  { name: "a prefix applied", acknowledged: [a], inDoubt: [setA, deleteA], applied: [setA] },
  { name: "all applied", acknowledged: [a], inDoubt: [setA, deleteA], applied: [setA, deleteA] },
  { name: "a complete multi", acknowledged: [a], inDoubt: [createTwo], applied: [createTwo] },
];
for (const { name, acknowledged, inDoubt, applied } of validCases) {
  test(`reconcile accepts the state after a crash: ${name}`, () => {
    const observation = observationOf(model(...acknowledged, ...applied));
    const appliedCount = reconcile(
      observation,
      model(...acknowledged),
      inDoubt.map((action) => operation(action)),
    );
    assert.equal(appliedCount, applied.length);
  });
}

const invalidCases: { name: string; acknowledged: Action[]; inDoubt: Action[]; observation: Observation }[] = [
  { name: "an acknowledged create is lost", acknowledged: [a], inDoubt: [], observation: observationOf(model()) },
  { name: "an acknowledged set is lost", acknowledged: [a, setA], inDoubt: [], observation: observationOf(model(a)) },
  {
    name: "an acknowledged delete is lost",
    acknowledged: [a, deleteA],
    inDoubt: [],
    observation: observationOf(model(a)),
  },
  {
    name: "half a multi",
    acknowledged: [a],
    inDoubt: [createTwo],
    observation: observationOf(model(a, create("/w/b"))),
  },
  {
    name: "a later write without an earlier one",
    acknowledged: [],
    inDoubt: [a, createTwo],
    observation: observationOf(model(createTwo)),
  },
  {
    name: "an ephemeral without its owner",
    acknowledged: [create("/w/e", { ephemeral: true })],
    inDoubt: [],
    observation: observationOf(model(create("/w/e"))),
  },
];
for (const { name, acknowledged, inDoubt, observation } of invalidCases) {
  test(`reconcile rejects the state after a crash: ${name}`, () => {
    const inDoubtOperations = inDoubt.map((action) => operation(action));
    assert.throws(() => reconcile(observation, model(...acknowledged), inDoubtOperations), InvariantViolation);
  });
}

const rejectionCases: { name: string; before: Action[]; action: Action; errs: number[] }[] = [
  { name: "a create without a parent", before: [], action: create("/w/x/y"), errs: [ErrorCode.NONODE] },
  { name: "a create of an existing znode", before: [a], action: a, errs: [ErrorCode.NODEEXISTS] },
  {
    name: "a create below an ephemeral node",
    before: [create("/w/e", { ephemeral: true })],
    action: create("/w/e/x"),
    errs: [ErrorCode.NOCHILDRENFOREPHEMERALS],
  },
  { name: "a delete of a parent", before: [a, create("/w/a/b")], action: deleteA, errs: [ErrorCode.NOTEMPTY] },
  { name: "a set with the wrong version", before: [a], action: { ...setA, version: 3 }, errs: [ErrorCode.BADVERSION] },
  {
    name: "a multi in which one operation fails",
    before: [a],
    action: { kind: "multi", changes: [create("/w/b"), a, create("/w/c")] },
    errs: [ErrorCode.OK, ErrorCode.NODEEXISTS, ErrorCode.RUNTIMEINCONSISTENCY],
  },
];
for (const { name, before, action, errs } of rejectionCases) {
  test(`the model rejects ${name}`, () => {
    const state = model(...before);
    const paths = [...state.nodes.keys()];
    const reply = state.apply(operation(action));
    assert.deepEqual(
      reply.outcomes.map(({ err }) => err),
      errs,
    );
    assert.deepEqual([...state.nodes.keys()], paths);
  });
}

test("sequence numbers count the creates under a parent", () => {
  const sequential = create("/w/s-", { sequential: true });
  const state = model(sequential, a, deleteA, sequential);
  assert.deepEqual([...state.nodes.keys()], ["/w", "/w/s-0000000000", "/w/s-0000000002"]);
});

test("a server that is killed repeatedly loses no acknowledged write", { timeout: 60_000 }, async () => {
  const report = await runCrashTest({ rounds: 4, seed: 11, secondsPerRound: 0.3 });
  assert.equal(report.rounds, 4);
  assert.ok(report.acknowledged > 0);
});
