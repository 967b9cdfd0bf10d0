import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CreateMode,
  ErrorCode,
  MAX_TENANTS,
  OPEN_ACL_UNSAFE,
  OpCode,
  TENANTS_PATH,
  type Tenant,
} from "@vivarium/core/protocol";
import { type Fields, PrepareFixture } from "../testing/prepare-fixture.ts";

const ROOT = { authInfo: [{ scheme: "super", id: "" }] };
const MEMBER = { scheme: "digest", id: "web:hash" };

const node = (name: string, fields: Partial<Tenant> = {}) => ({
  path: `${TENANTS_PATH}/${name}`,
  data: JSON.stringify({ version: 1, path: `/${name}`, members: [MEMBER], limits: {}, isRemoved: false, ...fields }),
});

/** The tenant "web" has the subtree /teams/web. */
function setup() {
  const problems: string[] = [];
  const invalid: string[] = [];
  const fixture = new PrepareFixture({
    onInvalidTenant: (name) => invalid.push(name),
    rules: { onBadTenant: (_path, problem) => problems.push(problem) },
  });
  for (const path of [TENANTS_PATH, "/teams", "/teams/web", "/new"]) fixture.execute(OpCode.create, { path }, ROOT);
  fixture.execute(OpCode.create, node("web", { path: "/teams/web" }), ROOT);
  const write = (path: string, authInfo = [MEMBER]) => fixture.errorCodeOf(OpCode.setData, { path }, { authInfo });
  return { fixture, problems, invalid, write };
}

const INVALID: [string, number, Fields, RegExp][] = [
  ["text that is not JSON", OpCode.create, { ...node("a"), data: "{" }, /not JSON/],
  ["an invalid member", OpCode.create, node("a", { members: [{ scheme: "digest", id: "password" }] }), /member 1/],
  ["an unknown scheme", OpCode.create, node("a", { members: [{ scheme: "other", id: "a" }] }), /member 1/],
  ["the same path", OpCode.create, node("a", { path: "/teams/web" }), /overlaps/],
  ["a path inside another", OpCode.create, node("a", { path: "/teams/web/a" }), /overlaps/],
  ["a path around another", OpCode.create, node("teams"), /overlaps/],
  ["a new path", OpCode.setData, node("web"), /cannot change/],
  ["a child", OpCode.create, node("web/child"), /cannot have children/],
  ["an ephemeral node", OpCode.create, { ...node("a"), flags: CreateMode.EPHEMERAL }, /persistent/],
  ["a sequential node", OpCode.create, { ...node("a"), flags: CreateMode.PERSISTENT_SEQUENTIAL }, /persistent/],
  ["a container with the flags 0", OpCode.createContainer, node("a"), /persistent/],
];
for (const [title, type, fields, problem] of INVALID) {
  test(`a definition is refused with its reason: ${title}`, () => {
    const { fixture, problems } = setup();
    assert.equal(fixture.errorCodeOf(type, fields, ROOT), ErrorCode.BADARGUMENTS);
    assert.match(problems.join(), problem);
  });
}

test("a write is judged by the definitions that precede it in the log, applied or not", () => {
  const { fixture, write } = setup();
  const change = (type: number, fields: Fields) => fixture.errorCodeOf(type, fields, ROOT);
  assert.equal(change(OpCode.create, node("new")), ErrorCode.OK);
  assert.equal(change(OpCode.setData, node("new", { members: [] })), ErrorCode.OK);
  assert.equal(change(OpCode.delete, node("web")), ErrorCode.OK);
  for (let applied = 0; applied <= 3; applied++, fixture.apply(1)) {
    assert.deepEqual([write("/new"), write("/teams/web", [])], [ErrorCode.NOAUTH, ErrorCode.OK]);
    assert.equal(change(OpCode.create, node("inner", { path: "/new/a" })), ErrorCode.BADARGUMENTS);
  }
  assert.equal(change(OpCode.create, node("teams")), ErrorCode.OK);
});

test("the operations of a multi see each other's definitions, and a failed multi leaves none", () => {
  const { fixture, write } = setup();
  fixture.errorCodeOf(OpCode.setData, node("web", { path: "/teams/web", members: [] }), ROOT);
  const ops = [
    { type: OpCode.setData, ...node("web", { path: "/teams/web" }) },
    { type: OpCode.create, ...node("new") },
    { type: OpCode.create, ...node("inner", { path: "/new/a" }) },
  ];
  assert.equal(fixture.errorCodeOf(OpCode.multi, { ops }, ROOT), ErrorCode.BADARGUMENTS);
  assert.deepEqual([write("/teams/web"), write("/new", [])], [ErrorCode.NOAUTH, ErrorCode.OK]);
});

test("the number of tenants is limited, including those in flight", () => {
  const { fixture, problems } = setup();
  for (let i = 1; i < MAX_TENANTS; i++)
    assert.equal(fixture.errorCodeOf(OpCode.create, node(`t${i}`), ROOT), ErrorCode.OK);
  assert.equal(fixture.errorCodeOf(OpCode.create, node("last"), ROOT), ErrorCode.BADARGUMENTS);
  assert.match(problems.join(), /already 2000 tenants/);
  assert.equal(fixture.errorCodeOf(OpCode.create, node("t1"), ROOT), ErrorCode.NODEEXISTS);
  assert.equal(fixture.errorCodeOf(OpCode.setData, node("t1", { members: [] }), ROOT), ErrorCode.OK);
});

test("a definition that was stored without validation is reported, and closes its path", () => {
  const { fixture, invalid, write } = setup();
  const store = ({ path, data }: { path: string; data: string }) =>
    fixture.replay({
      type: OpCode.create,
      path,
      data: Buffer.from(data),
      acl: OPEN_ACL_UNSAFE,
      ephemeral: false,
      parentCVersion: 100,
    });
  store(node("new", { limits: { rate: -1 } }));
  store(node("twin", { path: "/teams/web" }));
  store({ ...node("junk"), data: "null" });
  assert.deepEqual(invalid, ["new", "twin", "junk"]);
  assert.deepEqual(
    [write("/new"), write("/teams/web"), write("/teams")],
    [ErrorCode.NOAUTH, ErrorCode.NOAUTH, ErrorCode.OK],
  );
  fixture.execute(OpCode.setData, node("new"), ROOT);
  fixture.execute(OpCode.delete, node("twin"), ROOT);
  assert.deepEqual(
    [write("/new"), write("/teams/web"), write("/teams/web", [])],
    [ErrorCode.OK, ErrorCode.OK, ErrorCode.NOAUTH],
  );
});

test("a stored definition whose path is a deeply nested object is only reported", () => {
  const { fixture, invalid } = setup();
  const data = Buffer.from(`{"path":${'{"0":'.repeat(100_000)}1${"}".repeat(100_000)}}`);
  const { path } = node("deep");
  fixture.replay({ type: OpCode.create, path, data, acl: OPEN_ACL_UNSAFE, ephemeral: false, parentCVersion: 100 });
  assert.deepEqual(invalid, ["deep"]);
});
