/**
 * Each loop whose length a client controls must count its work. Otherwise a member sends no heartbeat during that loop, and
 * one request can cause an election. ensemble/large-transactions.test.ts tests the heartbeats themselves.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encode } from "@vivarium/core/jute";
import {
  type ACL,
  AddWatchMode,
  CreateMode,
  ExtendedOp,
  GetEventsRequest,
  OPEN_ACL_UNSAFE,
  OpCode,
  Perms,
  SetWatches2,
  VirtualPath,
} from "@vivarium/core/protocol";
import {
  addWatch,
  alone,
  closeSession,
  create,
  createBody,
  exists,
  getChildren,
  getData,
  multi,
  type Request,
  raw,
  removeRecursive,
  setData,
} from "@vivarium/test-support";
import { type Settings, TestBed } from "./testing/test-bed.ts";

/** The number of operations, children, ACL entries or watches in a case. */
const ITEMS = 100;
const times = <T>(make: (index: number) => T): T[] => Array.from({ length: ITEMS }, (_, index) => make(index));
const paths = times((index) => `/p/${index}`);

const createAll = (mode = 0) => multi(...paths.map((path) => ({ type: OpCode.create, ...createBody(path, { mode }) })));
const multiRead = (read: (path: string) => Request): Request => {
  const header = (type: number, isDone: number) =>
    Buffer.from([type >> 24, type >> 16, type >> 8, type, isDone, -1, -1, -1, -1]);
  const parts = paths.map(read).flatMap(({ type, record }) => [header(type, 0), record]);
  return raw(OpCode.multiRead, Buffer.concat([...parts, header(-1, 1)]));
};
const setWatches = (lists: Partial<SetWatches2>): Request => {
  const none = { dataWatches: [], existWatches: [], childWatches: [] };
  const request = { relativeZxid: 1000, ...none, persistentWatches: [], persistentRecursiveWatches: [], ...lists };
  return raw(OpCode.setWatches2, encode(SetWatches2, request));
};
/** ClickHouse Keeper's list with Stats and data. Its filter selects all children. */
const listWithData = raw(506, Buffer.concat([getChildren("/p").record, Uint8Array.of(0, 1, 1)]));
const getEvents = raw(
  ExtendedOp.getEvents,
  encode(GetEventsRequest, {
    fromZxid: 1,
    fromChange: 0,
    maxReplyBytes: 1 << 20,
    persistentPaths: [],
    recursivePaths: ["/p"],
  }),
);
const longAcl: ACL[] = [
  ...times((index) => ({ perms: Perms.ALL, id: { scheme: "ip", id: `10.9.9.${index}` } })),
  ...OPEN_ACL_UNSAFE,
];
const createGuarded = create("/p/guarded", { acl: longAcl });
const AUDIT = { "audit.enable": true, "audit.file": "/audit.log" };

interface Case {
  /** The number of loops over the items. Lower it only when you remove a loop. */
  readonly loops: number;
  readonly request: Request;
  readonly before?: readonly Request[];
  /** What each of `ITEMS` other clients sends first. */
  readonly others?: Request;
  readonly settings?: Settings;
}

const READS: Record<string, Case> = {
  "a multiRead": { loops: 1, request: multiRead(getData) },
  "a multiRead of Keeper with watches": {
    loops: 2,
    before: [getData(VirtualPath.keeperFeatureFlags)],
    request: multiRead((path) => exists(path, true)),
  },
  "a list with data": { loops: 1, before: [createAll()], request: listWithData },
  "a list with a long ACL": { loops: 2, before: [createGuarded], request: listWithData },
  "a read with a long ACL": { loops: 2, before: [createGuarded], request: getData("/p/guarded") },
  "a replay of an event with a long ACL": { loops: 2, before: [createGuarded], request: getEvents },
  "setWatches for data": { loops: 1, before: [createAll()], request: setWatches({ dataWatches: paths }) },
  "setWatches for existence": { loops: 1, request: setWatches({ existWatches: paths }) },
  "setWatches for children": { loops: 1, before: [createAll()], request: setWatches({ childWatches: paths }) },
  "setWatches for persistent watches": { loops: 1, request: setWatches({ persistentWatches: paths }) },
  "setWatches for recursive watches": { loops: 1, request: setWatches({ persistentRecursiveWatches: paths }) },
};

const WRITES: Record<string, Case> = {
  "a multi": { loops: 4, request: createAll() },
  "an audited multi": { loops: 5, request: createAll(), settings: AUDIT },
  "a multi that fails at its end": {
    loops: 3,
    request: multi(...times(() => ({ type: OpCode.setData, path: "/p", data: null, version: -1 })), {
      type: OpCode.check,
      path: "/none",
      version: -1,
    }),
  },
  "a recursive delete": { loops: 6, before: [createAll()], request: alone(removeRecursive("/p", 1000)) },
  "the close of a session": { loops: 2, before: [createAll(CreateMode.EPHEMERAL)], request: closeSession },
  "the close of a session with nodes in many parents": {
    loops: 4,
    before: [createAll(), ...paths.map((path) => create(`${path}/e`, { mode: CreateMode.EPHEMERAL }))],
    request: closeSession,
  },
  "the audited close of a session": {
    loops: 3,
    before: [createAll(CreateMode.EPHEMERAL)],
    request: closeSession,
    settings: AUDIT,
  },
  "a write with many watches": { loops: 2, others: exists("/p", true), request: setData("/p", "") },
  "a write with many recursive watches": {
    loops: 2,
    others: addWatch("/", AddWatchMode.PERSISTENT_RECURSIVE),
    request: setData("/p", ""),
  },
  "an event with a long ACL": { loops: 2, before: [exists("/p/guarded", true)], request: createGuarded },
};

for (const [meter, cases] of [
  ["readWork", READS],
  ["txnWork", WRITES],
] as const) {
  for (const [name, { loops, request, before = [], others, settings }] of Object.entries(cases)) {
    test(`${name} counts the work of each of its loops`, async (t) => {
      const bed = await TestBed.start({ maxClientCnxns: 0, ...settings });
      const client = await bed.client();
      for (const earlier of [create("/p"), ...before]) await client.call(earlier);
      for (let count = 0; others !== undefined && count < ITEMS; count++) await (await bed.client()).call(others);
      const { mock } = t.mock.method(bed.server.tree[meter], "add");
      assert.equal(await client.outcome(request), "OK");
      const units = mock.calls.reduce((sum, { arguments: [added = 1] }) => sum + added, 0);
      await bed.stop();
      assert.ok(units >= loops * ITEMS, `${units} units for ${loops} loops over ${ITEMS} items`);
    });
  }
}
