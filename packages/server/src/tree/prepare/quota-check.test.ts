import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CreateMode,
  ErrorCode,
  formatTenant,
  OpCode,
  quotaLimitsPath,
  quotaStatsPath,
  TENANTS_PATH,
} from "@vivarium/core/protocol";
import * as fc from "fast-check";
import { subtreeSize } from "../quota.ts";
import { encodeRequest, type Fields, PrepareFixture } from "../testing/prepare-fixture.ts";

const { create, setData, multi, closeSession } = OpCode;
const { OK, QUOTAEXCEEDED } = ErrorCode;

interface HardLimits {
  readonly count: number;
  readonly bytes: number;
}

/** A way to limit a subtree. `set` leaves its writes in flight. */
interface Mechanism {
  readonly name: string;
  start(roots: readonly string[]): PrepareFixture;
  set(fixture: PrepareFixture, root: string, limits: HardLimits | undefined): void;
}

const QUOTA_NODES: Mechanism = {
  name: "quota",
  start(roots) {
    const fixture = new PrepareFixture({ rules: { enforceQuota: true } });
    for (const root of roots) for (const path of [root, `/zookeeper/quota${root}`]) fixture.execute(create, { path });
    return fixture;
  },
  set(fixture, root, limits) {
    const [path, stats] = [quotaLimitsPath(root), quotaStatsPath(root)];
    if (limits === undefined) {
      for (const each of [path, stats]) fixture.errorCodeOf(OpCode.delete, { path: each });
      return;
    }
    const data = `count=-1,bytes=-1=;byteHardLimit=${limits.bytes};countHardLimit=${limits.count}`;
    if (fixture.errorCodeOf(create, { path, data }) !== OK) fixture.errorCodeOf(setData, { path, data });
    fixture.errorCodeOf(create, { path: stats, data: "" });
  },
};

const SUPERUSER = { authInfo: [{ scheme: "super", id: "" }] };
const MEMBERS = [{ scheme: "ip", id: "127.0.0.1" }];

const TENANT_LIMITS: Mechanism = {
  name: "tenant",
  start(roots) {
    const fixture = new PrepareFixture();
    for (const path of [TENANTS_PATH, ...roots]) fixture.execute(create, { path }, SUPERUSER);
    return fixture;
  },
  set(fixture, root, hard) {
    const [name, path] = [root.slice(1), `${TENANTS_PATH}${root}`];
    const limits = hard === undefined ? {} : { znodes: hard.count, bytes: hard.bytes };
    const data = formatTenant({ name, path: root, members: MEMBERS, limits, isRemoved: false });
    const errorCodeOf = (type: number) => fixture.errorCodeOf(type, { path, data }, SUPERUSER);
    assert.equal(errorCodeOf(create) && errorCodeOf(setData), OK);
  },
};

const add = (path: string, data = ""): Fields => ({ type: create, path, data });
const addEphemeral = (path: string): Fields => ({ ...add(path), flags: CreateMode.EPHEMERAL });
const write = (path: string, data: string): Fields => ({ type: setData, path, data });
const remove = (path: string): Fields => ({ type: OpCode.delete, path });

/** Returns the index of the operation that a quota refuses, or -1. */
function refusedAt(fixture: PrepareFixture, ops: readonly Fields[]): number {
  const { txn, err } = fixture.submit(multi, encodeRequest(multi, { ops }));
  assert.ok(txn.body.type === multi && (err === OK || err === QUOTAEXCEEDED));
  return txn.body.txns.findIndex((part) => part.type === OpCode.error && part.err === QUOTAEXCEEDED);
}

type Model = Map<string, { bytes: number; owner: bigint }>;

function sizeIn(model: Model, root: string) {
  const nodes = [...model].filter(([path]) => `${path}/`.startsWith(`${root}/`)).map(([, node]) => node);
  const bytes = nodes.reduce((sum, node) => sum + node.bytes, 0);
  return { count: nodes.length, bytes, ephemerals: nodes.filter(({ owner }) => owner !== 0n).length };
}

/** Returns the model after the operations, or undefined if one of them is invalid. All nodes are children of a root. */
function modelAfter(before: Model, ops: readonly Fields[], sessionId: bigint): Model | undefined {
  const model = new Map(before);
  for (const { type, path, data, flags } of ops) {
    const node = model.get(path);
    if ((type === create) !== (node === undefined)) return undefined;
    if (type === OpCode.delete) model.delete(path);
    else
      model.set(path, { bytes: data.length, owner: node?.owner ?? (flags === CreateMode.EPHEMERAL ? sessionId : 0n) });
  }
  return model;
}

function exceeds(limits: HardLimits, before: ReturnType<typeof sizeIn>, after: ReturnType<typeof sizeIn>): boolean {
  const overdraft = before.count < limits.count ? Math.max(0, Math.min(2, after.ephemerals - before.ephemerals)) : 0;
  return (
    after.count > Math.max(before.count, limits.count + overdraft) || after.bytes > Math.max(before.bytes, limits.bytes)
  );
}

const ROOTS = ["/q", "/qq"];
const anyRoot = fc.constantFrom(...ROOTS);
const anySession = fc.constantFrom(1n, 2n);
const anyOp = fc.record({
  type: fc.constantFrom(create, create, create, setData, OpCode.delete),
  path: fc.tuple(anyRoot, fc.nat(5)).map((names) => names.join("/")),
  data: fc.nat(6).map((length) => "x".repeat(length)),
  flags: fc.constantFrom(CreateMode.PERSISTENT, CreateMode.EPHEMERAL),
});
const anyLimits = fc.record({ count: fc.integer({ min: 1, max: 6 }), bytes: fc.integer({ min: 1, max: 20 }) });
const anyStep = fc.oneof(
  { weight: 12, arbitrary: fc.record({ ops: fc.array(anyOp, { minLength: 1, maxLength: 3 }), sessionId: anySession }) },
  { weight: 1, arbitrary: fc.record({ close: anySession }) },
  { weight: 2, arbitrary: fc.record({ root: anyRoot, limits: fc.option(anyLimits, { nil: undefined }) }) },
  { weight: 2, arbitrary: fc.record({ apply: fc.nat(12) }) },
);

for (const { name, start, set } of [QUOTA_NODES, TENANT_LIMITS]) {
  const limited = (limits: HardLimits, ops: readonly Fields[] = []): PrepareFixture => {
    const fixture = start(["/q"]);
    fixture.execute(multi, { ops });
    set(fixture, "/q", limits);
    fixture.apply();
    return fixture;
  };

  test(`${name}: writes in flight count towards a hard limit`, () => {
    const fixture = limited({ count: 10, bytes: 1000 });
    for (let i = 0; i < 100; i++) assert.equal(fixture.errorCodeOf(create, add(`/q/${i}`)), i < 9 ? OK : QUOTAEXCEEDED);
    fixture.apply();
    assert.equal(subtreeSize(fixture.tree.nodes, "/q").count, 10);
  });

  test(`${name}: a multi fails at the first operation that its net effect does not excuse`, () => {
    const cases: [free: number, ops: Fields[], expected: number][] = [
      [2, [add("/other"), add("/q/1"), add("/q/2"), add("/q/3"), add("/q/4")], 3],
      [0, [add("/q/1"), remove("/q/a")], -1],
      [0, [write("/q/a", "123456789"), write("/q/a", "1"), add("/q/1")], 2],
      [0, [write("/q/a", ""), write("/q/a", "12345"), write("/q", "1")], 2],
      [-1, [add("/q/1", "1234"), remove("/q/a")], -1],
      [1, [add("/q/1"), addEphemeral("/q/2"), addEphemeral("/q/3")], -1],
      [1, [add("/q/1"), addEphemeral("/q/2"), addEphemeral("/q/3"), addEphemeral("/q/4")], 3],
      [1, [addEphemeral("/q/1"), remove("/q/1"), add("/q/2"), add("/q/3")], 3],
      [0, [addEphemeral("/q/1")], 0],
    ];
    for (const [free, ops, expected] of cases) {
      const fixture = limited({ count: 2 + free, bytes: 3 }, [add("/q/a", "12345")]);
      assert.equal(refusedAt(fixture, ops), expected, JSON.stringify(ops));
    }
  });

  test(`${name}: each write is judged as if all earlier ones were applied`, async () => {
    const property = fc.property(fc.array(anyStep, { minLength: 60, maxLength: 120 }), (steps) => {
      const fixture = start(ROOTS);
      let model: Model = new Map(ROOTS.map((root) => [root, { bytes: 0, owner: 0n }]));
      const limitsByRoot = new Map<string, HardLimits | undefined>();
      for (const step of steps) {
        if ("apply" in step) {
          fixture.apply(step.apply);
        } else if ("root" in step) {
          set(fixture, step.root, step.limits);
          limitsByRoot.set(step.root, step.limits);
        } else if ("close" in step) {
          fixture.errorCodeOf(closeSession, {}, { sessionId: step.close });
          model = new Map([...model].filter(([, { owner }]) => owner !== step.close));
        } else {
          const { ops, sessionId } = step;
          const [first] = ops;
          const [type, fields] = first && ops.length === 1 ? [first.type, first] : [multi, { ops }];
          const err = fixture.errorCodeOf(type, fields, { sessionId });
          const next = modelAfter(model, ops, sessionId);
          if (next === undefined) {
            assert.ok(err === ErrorCode.NONODE || err === ErrorCode.NODEEXISTS);
            continue;
          }
          const isOver = [...limitsByRoot].some(
            ([root, limits]) => limits !== undefined && exceeds(limits, sizeIn(model, root), sizeIn(next, root)),
          );
          assert.equal(err, isOver ? QUOTAEXCEEDED : OK);
          if (!isOver) model = next;
        }
      }
      fixture.apply();
      assert.deepEqual(fixture.digestMismatches, []);
    });
    await fc.assert(property, { numRuns: 300 });
  });
}

test("a write counts against the deepest quota that will exist, and a quota without a stats node is off", () => {
  const fixture = QUOTA_NODES.start(["/q", "/q/in"]);
  QUOTA_NODES.set(fixture, "/q", { count: 2, bytes: 100 });
  fixture.apply();
  QUOTA_NODES.set(fixture, "/q/in", { count: 100, bytes: 100 });
  assert.equal(fixture.errorCodeOf(create, add("/q/in/1")), OK);
  fixture.apply();
  QUOTA_NODES.set(fixture, "/q/in", undefined);
  assert.equal(fixture.errorCodeOf(create, add("/q/in/2")), QUOTAEXCEEDED);
  fixture.errorCodeOf(OpCode.delete, { path: quotaStatsPath("/q") });
  assert.equal(fixture.errorCodeOf(create, add("/q/in/2")), OK);
});

test("a quota binds a tenant only if it lies in the tenant's subtree", () => {
  const fixture = QUOTA_NODES.start(["/teams", "/teams/a", "/teams/a/in"]);
  for (const root of ["/teams", "/teams/a/in"]) QUOTA_NODES.set(fixture, root, { count: 1, bytes: 100 });
  const data = formatTenant({ name: "a", path: "/teams/a", members: MEMBERS, limits: {}, isRemoved: false });
  fixture.execute(multi, { ops: [add(TENANTS_PATH), add(`${TENANTS_PATH}/a`, data)] }, SUPERUSER);
  const outcomes = ["/teams/b", "/teams/a/b", "/teams/a/in/b"].map((path) => fixture.errorCodeOf(create, add(path)));
  assert.deepEqual(outcomes, [QUOTAEXCEEDED, OK, QUOTAEXCEEDED]);
});

test("a quota cannot block changes to the definitions of tenants", () => {
  for (const root of ["/zookeeper", TENANTS_PATH]) {
    const fixture = QUOTA_NODES.start([]);
    for (const path of ["/zookeeper", TENANTS_PATH]) fixture.execute(create, { path: `/zookeeper/quota${path}` });
    QUOTA_NODES.set(fixture, root, { count: 0, bytes: 0 });
    assert.equal(fixture.errorCodeOf(create, add(TENANTS_PATH), SUPERUSER), OK);
    for (const count of [1, 1000]) TENANT_LIMITS.set(fixture, "/q", { count, bytes: 1 });
  }
});

test("the first writes of many tenants do not each read all pending changes", () => {
  let busyCalls = 0;
  const fixture = new PrepareFixture({ whileBusy: () => void busyCalls++ });
  const roots = Array.from({ length: 30 }, (_, i) => `/t${i}`);
  for (const path of [TENANTS_PATH, ...roots]) fixture.execute(create, { path }, SUPERUSER);
  for (const root of roots) TENANT_LIMITS.set(fixture, root, { count: 2, bytes: 1 });
  fixture.apply();
  busyCalls = 0;
  const ops = Array.from({ length: 5000 }, (_, i) => add(`/${i}`));
  assert.equal(refusedAt(fixture, ops), -1);
  const ofMulti = busyCalls;
  assert.ok(ofMulti > 0);
  for (const root of roots) {
    const outcomes = ["a", "b"].map((name) => fixture.errorCodeOf(create, add(`${root}/${name}`)));
    assert.deepEqual(outcomes, [OK, QUOTAEXCEEDED]);
  }
  assert.ok(busyCalls < 5 * ofMulti, `${busyCalls} calls, of which ${ofMulti} for the multi`);
});
