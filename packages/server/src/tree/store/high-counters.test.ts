import assert from "node:assert/strict";
import { test } from "node:test";
import { OPEN_ACL_UNSAFE, OpCode, type TxnBody } from "@vivarium/core/protocol";
import { DataTree } from "../data-tree.ts";
import { MAX_TRACKED_NODES } from "./high-counters.ts";

const MAX = 0x7fff_ffff;
const acl = [...OPEN_ACL_UNSAFE];

function newTree() {
  const tree = new DataTree({
    extendedTypes: true,
    emulate353Ttl: false,
    digest: true,
    onDigestMismatch: () => assert.fail(),
  });
  const apply = (body: object): void => {
    const header = { clientId: 1n, cxid: 0, zxid: tree.lastProcessedZxid + 1, time: 1, type: (body as TxnBody).type };
    assert.equal(tree.apply({ header, body: body as TxnBody, digest: null }).err, 0);
  };
  const create = (path: string, parentCVersion = -1) =>
    apply({ type: OpCode.create, path, data: null, acl, ephemeral: false, parentCVersion });
  const remove = (path: string) => apply({ type: OpCode.delete, path });
  const set = {
    sequence(path: string, value: number) {
      create(`${path}/child`, value);
      remove(`${path}/child`);
    },
    version: (path: string, version: number) => apply({ type: OpCode.setData, path, data: null, version }),
    aversion: (path: string, version: number) => apply({ type: OpCode.setACL, path, acl, version }),
  };
  return { counters: tree.highCounters, create, remove, set };
}

for (const counter of ["sequence", "version", "aversion"] as const) {
  test(`a high ${counter} is reported with its path until the node is deleted`, () => {
    const { counters, create, remove, set } = newTree();
    create("/a");
    set[counter]("/a", 2 ** 29 - 1);
    assert.deepEqual([counters.usage, counters.top(1)], [0, []]);
    set[counter]("/a", 2 ** 29);
    assert.equal(counters.usage, 2 ** 29 / MAX);
    set[counter]("/a", MAX);
    const expected = { path: "/a", sequence: 0, version: 0, aversion: 0, [counter]: MAX };
    assert.deepEqual([counters.usage, counters.top(1)], [1, [expected]]);
    remove("/a");
    assert.deepEqual([counters.usage, counters.top(1)], [0, []]);
  });
}

test("a version counts as overflowed while it is below -1", () => {
  const { counters, create, set } = newTree();
  create("/a");
  for (const [version, usage] of [
    [-MAX - 1, 1],
    [-2, 1],
    [-1, 0],
    [0, 0],
  ] as const) {
    set.version("/a", version);
    assert.deepEqual([counters.usage, counters.top(9).length], [usage, usage]);
  }
});

test("with too many high counters, the lowest are left out until they are written again", () => {
  const { counters, create, remove, set } = newTree();
  const paths = Array.from({ length: MAX_TRACKED_NODES + 5 }, (_, at) => `/n${at}`);
  for (const path of [...paths, "/low", "/high"]) create(path);
  set.version("/low", 2 ** 29);
  for (const path of paths) set.version(path, 2 ** 30);
  set.version("/high", MAX);
  const tracked = () => counters.top(Number.POSITIVE_INFINITY).map(({ path }) => path);
  assert.deepEqual([tracked().length, tracked()[0], tracked().includes("/low")], [MAX_TRACKED_NODES, "/high", false]);
  for (const path of [...paths, "/high"]) remove(path);
  set.version("/low", 2 ** 29 + 1);
  assert.deepEqual(tracked(), ["/low"]);
});
