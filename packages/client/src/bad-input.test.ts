/** Invalid arguments that untyped JavaScript can pass are rejected before anything is sent. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as client from "./index.ts";
import { BadArgumentsError, ClientOptionError, CreateMode, json, OPEN_ACL_UNSAFE, text, ZooKeeper } from "./index.ts";
import { startHarness } from "./testing/harness.ts";
import { sampleStat } from "./testing/scripted-server.ts";

// biome-ignore lint/suspicious/noExplicitAny: these calls are deliberately ill-typed.
type Untyped = any;
type Case = [call: (zk: Untyped) => unknown, message: RegExp];

const api: Untyped = client;
const callback = (): void => undefined;

/** Returns the source of a call, as a test title. */
const titleOf = (call: Case[0]): string =>
  String(call)
    .replace(/^.*?=>\s*/, "")
    .replaceAll(/\s+/g, " ");

async function assertNothingSent(check: (zk: ZooKeeper) => Promise<void>): Promise<void> {
  const { zk, server, run } = await startHarness();
  const before = zk.counters.sentBytes;
  await check(zk);
  await run(1);
  assert.deepEqual([zk.counters.sentBytes, server.received.length], [before, 0]);
  const validCall = zk.exists("/a");
  await run(1);
  assert.ok(await validCall, "the rejected call broke the connection");
}

function testRejections(errorClass: typeof BadArgumentsError | typeof ClientOptionError, cases: Case[]): void {
  for (const [call, message] of cases) {
    test(`${titleOf(call)} fails with ${errorClass.name}`, () =>
      assertNothingSent((zk) => assert.rejects(async () => call(zk), { name: errorClass.name, message })));
  }
}

// Values of the right type that ZooKeeper does not allow.
testRejections(BadArgumentsError, [
  [(zk) => zk.ensurePath("a/b"), /must start with \//],
  [(zk) => zk.create("/\ud800"), /not allowed/],
  [(zk) => zk.create("/a", "", { mode: 99 }), /mode is 99/],
  [(zk) => zk.create("/a", "", { ttlMs: 5 }), /ttlMs must be set for TTL modes only/],
  [(zk) => zk.create("/a", "", { orSet: true, protected: true }), /orSet cannot be used/],
  [(zk) => zk.setData("/a", 1n, { codec: json() }), /cannot encode/],
  [(zk) => zk.setData("/a", 1, { codec: text }), /the codec returned number/],
  [(zk) => zk.multi().check("/a", { version: 2 ** 40 }), /32-bit/],
  [(zk) => zk.multi().create("/a", "", { mode: 5 }), /ttlMs must be set for TTL modes only/],
]);

// The call shapes of node-zookeeper-client, the zookeeper package, kazoo and Java.
testRejections(ClientOptionError, [
  [(zk) => zk.setData("/a", "", 99), /the options are 99;.*zk\.setData\(path, data, \{ version: stat\.version \}\)/],
  [(zk) => zk.setData("/a", "", 0), /the options are 0;/],
  [(zk) => zk.setData("/a", "", sampleStat), /use version: stat\.version/],
  [(zk) => zk.delete("/a", -1), /zk\.delete\(path, \{ version/],
  [(zk) => zk.create("/a", "", CreateMode.EPHEMERAL), /zk\.create\(path, data, \{ mode: CreateMode\.EPHEMERAL/],
  [(zk) => zk.create("/a", "", CreateMode.PERSISTENT), /the options are 0;/],
  [(zk) => zk.create("/a", "", OPEN_ACL_UNSAFE), /the options are an array;/],
  [(zk) => zk.create("/a", "", OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL), /too many arguments: got 4/],
  [(zk) => zk.create("/a", "", undefined, CreateMode.EPHEMERAL), /too many arguments: got 4/],
  [(zk) => zk.create("/a", { mode: CreateMode.EPHEMERAL }), /the data is an object;.*zk\.create\(path, data, /],
  [(zk) => zk.create("/a", CreateMode.PERSISTENT), /the data is 0;/],
  [(zk) => zk.create("/a", callback), /the data is a function;/],
  [(zk) => zk.create("/a", "", { ephemeral: true }), /unknown option ephemeral; use mode: /],
  [(zk) => zk.create("/a", "", { makepath: true }), /use makeParents/],
  [(zk) => zk.getData("/a", callback), /takes no callbacks.*zk\.getData\(path, \{ watch: listener \}\)/],
  [(zk) => zk.getData("/a", { timeout: 5 }), /unknown option timeout; use timeoutMs/],
  [(zk) => zk.exists("/a", true), /the options are true;/],
  [(zk) => zk.exists("/a", false), /the options are false;/],
  [(zk) => zk.setACL("/a", OPEN_ACL_UNSAFE, 3), /version: stat\.aversion/],
  [(zk) => zk.addWatch("/a", callback), /zk\.addWatch\(path, \{ recursive: true, listener \}\)/],
  [(zk) => zk.removeWatches("/a", callback), /the kind is a function;/],
  [(zk) => zk.multi([{ op: "delete", path: "/a" }]), /^multi: .*zk\.multi\(\)\.create/],
  [(zk) => zk.multi().delete("/a", 3), /^delete: .*zk\.multi\(\)\.delete\(path, \{ version/],
  [(zk) => zk.multi().check("/a", 0), /the options are 0;/],
  [(zk) => zk.multi().setData("/a", "", 3), /the options are 3;/],
  [(zk) => zk.multi().create("/a", "", undefined, 1), /too many arguments/],
  [(zk) => zk.multi().create("/a", "", { ephemeral: 1 }), /use mode: /],
  [(zk) => zk.multi().commit(callback), /takes no callbacks/],
  [(zk) => zk.multiRead([]), /^multiRead: too many arguments/],
  [(zk) => zk.multiRead().getData("/a", true), /the options are true;/],
  [(zk) => zk.multiRead().getChildren("/a", true), /too many arguments/],
  [(zk) => zk.multiRead().commit(callback), /takes no callbacks/],
  [(zk) => zk.reconfig("server.4=a:1:2"), /the options are a string;/],
  [() => api.connect("a:1", 30_000), /the options are 30000;.*connect\(.*sessionTimeoutMs: 30_000/s],
  [() => api.connect("a:1", { timeout: 5 }), /use sessionTimeoutMs/],
  [() => new api.ZooKeeper("a:1", 30_000, callback), /too many arguments.*new ZooKeeper\(/],
  [() => new api.ZooKeeper({ connect: "a:1" }), /the connect string is an object;/],
  [() => api.acl(31, { scheme: "world", id: "anyone" }), /the scheme is 31;/],
  [() => api.digestACL("alice:secret", "r"), /the user is a string; expected a name without ":"/],
  [() => api.fourLetterWord("a", 2181, "srvr"), /fourLetterWord\("zk1:2181", "srvr"/],
]);

// Arguments and options of the wrong type.
testRejections(ClientOptionError, [
  [(zk) => zk.getData(5), /the path is 5; expected a string/],
  [(zk) => zk.sync({ timeoutMs: 5 }), /the path is an object;/],
  [(zk) => zk.getEphemerals(callback), /the path is a function;/],
  [(zk) => zk.getData("/a", { timeoutMs: Number.NaN }), /timeoutMs is NaN/],
  [(zk) => zk.exists("/a", { timeoutMs: -1 }), /more than 0/],
  [(zk) => zk.getData("/a", { signal: new AbortController() }), /signal is an AbortController;/],
  [(zk) => zk.getData("/a", AbortSignal.abort()), /the options are an AbortSignal;/],
  [(zk) => zk.getData("/a", { watch: true }), /watch is true; expected a function/],
  [(zk) => zk.getData("/a", { codec: json }), /codec is a function;/],
  [(zk) => zk.getData("/a", { timeoutms: 5 }), /unknown option timeoutms; use timeoutMs/],
  [(zk) => zk.exists("/a", { version: 5 }), /unknown option version; valid options are signal, /],
  [(zk) => zk.addWatch("/a", { listener: {} }), /listener is an object;/],
  [(zk) => zk.create("/a", "", { makeParents: 1 }), /makeParents is 1; expected true or false/],
  [(zk) => zk.create("/a", "", { mode: "EPHEMERAL" }), /mode is a string; expected a CreateMode/],
  [(zk) => zk.create("/a", "", { acl: "open" }), /acl is a string; expected an array/],
  [(zk) => zk.setACL("/a", [{ id: {} }]), /the ACL is an array; expected an array of \{ perms/],
  [(zk) => zk.setData("/a", "", { version: "3" }), /version is the string "3";/],
  [(zk) => zk.setData("/a", {}, { idempotent: true }), /the data is an object;/],
  [(zk) => zk.setData("/a"), /the data is undefined;/],
  [(zk) => zk.ensurePath("/a", { mode: CreateMode.EPHEMERAL }), /mode is 1;/],
  [(zk) => zk.removeWatches("/a", "all"), /expected "data", "children" or "any"/],
  [(zk) => zk.addAuth(undefined, "x"), /the scheme must be a name/],
  [(zk) => zk.addAuth("digest", 5), /string or bytes/],
  [(zk) => zk.reconfig({ joining: 5 }), /joining is 5;/],
  [(zk) => zk.reconfig(), /the argument is undefined;/],
  [(zk) => zk.onSessionEvent("expired"), /the listener is a string;/],
  [(zk) => zk.unwatch("/a"), /the listener is undefined;/],
  [(zk) => zk.multi().setData("/a", 5), /the data is 5;/],
  [(zk) => zk.multi().delete(5), /the path is 5;/],
  [(zk) => api.viewEnsemble(zk, "a:1"), /viewEnsemble\(zk, \{ hosts/],
  [() => api.connect("a:1", { renewSession: "false" }), /renewSession is the string "false";/],
  [() => api.connect("a:1", { sessionTimeoutMs: "5000" }), /sessionTimeoutMs is the string "5000";/],
  [() => api.connect("a:1", { sessionTimeout: 5 }), /use sessionTimeoutMs/],
  [() => api.connect("a:1", { auth: "alice:secret" }), /^(?!.*secret).*auth is a string;/],
  [() => api.connect("a:1", { auth: [{ scheme: "", auth: "x" }] }), /the scheme must be a name/],
  [() => api.connect("a:1", { backoff: { max: 5 } }), /backoff: unknown option max; use maxMs/],
  [
    () => api.connect("a:1", { sasl: { mechanism: "GSSAPI", keytab: "/k" } }),
    /sasl: unknown option keytab; use keyTab/,
  ],
  [() => api.connect("a:1", { sasl: { user: "a", password: "b", mech: "SCRAM-SHA-256" } }), /unknown option mech;/],
  [() => api.connect("a:1", { session: { id: 5 } }), /session is an object;/],
  [() => api.connect("a:1", { tls: true }), /tls is true;/],
  [() => api.connect("a:1", { logger: console.log }), /logger is a function;/],
  [() => api.connect("a:1", { chroot: "x" }), /invalid chroot/],
  [() => api.json(text), /schema\(validator\)/],
  [() => api.schema({}), /Standard Schema/],
  [() => api.gzip(json), /gzip\(json\(\)\)/],
  [() => api.worldACL(), /perms is undefined;/],
  [() => api.ipACL(5), /the address is 5;/],
  [() => api.childPath("/a", "b", "c"), /too many arguments/],
]);

/** Valid positional arguments for every method. Where a method has options, they come next. */
const VALID_ARGUMENTS: Record<string, unknown[]> = {
  create: ["/a", ""],
  delete: ["/a"],
  exists: ["/a"],
  getData: ["/a"],
  setData: ["/a", ""],
  getChildren: ["/a"],
  getChildrenWithData: ["/a"],
  listChildren: ["/a"],
  getAllChildrenNumber: ["/a"],
  getEphemerals: ["/"],
  getACL: ["/a"],
  setACL: ["/a", OPEN_ACL_UNSAFE],
  sync: ["/"],
  ensurePath: ["/"],
  listSubtree: ["/a"],
  deleteSubtree: ["/a"],
  createIfAbsent: ["/a", ""],
  checkAbsent: ["/a"],
  multi: [],
  multiRead: [],
  addWatch: ["/a"],
  removeWatches: ["/a", "any"],
  unwatch: ["/a", callback],
  addAuth: ["digest", "a:b"],
  whoAmI: [],
  features: [],
  members: [],
  getConfig: [],
  reconfig: [],
  updateServerList: ["a:1"],
  drained: [],
  onSessionEvent: [callback],
  sessionEvents: [],
  connected: [],
  chroot: ["/a"],
  close: [],
};
const SYNCHRONOUS = [
  "multi",
  "multiRead",
  "listChildren",
  "unwatch",
  "updateServerList",
  "onSessionEvent",
  "sessionEvents",
  "chroot",
];

for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(ZooKeeper.prototype))) {
  // These methods are internal.
  if (
    typeof value !== "function" ||
    ["constructor", "paced", "readLifetime", "readWaiters", "readChildrenWithId"].includes(name)
  )
    continue;
  test(`${name} rejects invalid options, callbacks and surplus arguments with a TypeError that shows its usage`, () =>
    assertNothingSent(async (zk) => {
      const valid = VALID_ARGUMENTS[name];
      assert.ok(valid, `add ${name} to VALID_ARGUMENTS`);
      const isExpected = (error: unknown) => error instanceof TypeError && error.message.includes(`zk.${name}(`);
      for (const rest of [
        [0],
        [null],
        ["x"],
        [[]],
        [callback],
        [{ unknown: 1 }],
        [{ timeoutMs: "5" }],
        [{}, callback],
      ]) {
        const call = () => Reflect.apply(value, zk, [...valid, ...rest]);
        if (SYNCHRONOUS.includes(name)) assert.throws(call, isExpected);
        else await assert.rejects(call() as Promise<unknown>, isExpected);
      }
    }));
}
