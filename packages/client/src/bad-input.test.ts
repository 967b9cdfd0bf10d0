/** Invalid arguments that untyped JavaScript can pass are rejected before anything is sent. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BadArgumentsError, ClientOptionError, type DataCodec, ZooKeeper } from "./index.ts";
import { startHarness } from "./testing/harness.ts";

// biome-ignore lint/suspicious/noExplicitAny: these calls are deliberately ill-typed.
type Untyped = any;

const calls: [string, (zk: Untyped) => unknown, RegExp][] = [
  ["a path that is not a string", (zk) => zk.getData(5), /a path must be a string/],
  ["a relative path", (zk) => zk.ensurePath("a/b"), /must start with \//],
  ["a lone surrogate", (zk) => zk.create("/\ud800"), /not allowed/],
  ["a timeout of NaN", (zk) => zk.getData("/a", { timeoutMs: Number.NaN }), /timeoutMs is NaN/],
  ["a negative timeout", (zk) => zk.exists("/a", { timeoutMs: -1 }), /more than 0/],
  ["a signal that is not an AbortSignal", (zk) => zk.getData("/a", { signal: 5 }), /AbortSignal/],
  ["a listener that is not a function", (zk) => zk.getData("/a", { watch: 5 }), /listener/],
  ["a persistent listener that is not a function", (zk) => zk.addWatch("/a", { listener: {} }), /listener/],
  ["an unknown create mode", (zk) => zk.create("/a", "", { mode: 99 }), /mode is 99/],
  ["a TTL without a TTL mode", (zk) => zk.create("/a", "", { ttlMs: 5 }), /ttlMs must be set for TTL modes only/],
  ["an ACL that is not an array", (zk) => zk.create("/a", "", { acl: "open" }), /acl must be an array/],
  ["an ACL entry without permissions", (zk) => zk.setACL("/a", [{ id: {} }]), /each entry of acl/],
  ["a version that is a string", (zk) => zk.setData("/a", "", { version: "1" }), /version is the string "1";/],
  [
    "an option from another client library",
    (zk) => zk.create("/a", "", { ephemeral: true }),
    /unknown option ephemeral; use mode: /,
  ],
  ["a misspelt option", (zk) => zk.getData("/a", { timeoutms: 5 }), /unknown option timeoutms; use timeoutMs/],
  [
    "an option that belongs to another method",
    (zk) => zk.exists("/a", { version: 5 }),
    /unknown option version; valid options are signal, /,
  ],
  [
    "orSet with a protected node",
    (zk) => zk.create("/a", "", { orSet: true, protected: true }),
    /orSet cannot be used/,
  ],
  ["data that is an object", (zk) => zk.setData("/a", {}), /data must be bytes/],
  [
    "data that is an object in an idempotent setData",
    (zk) => zk.setData("/a", {}, { idempotent: true }),
    /data must be bytes/,
  ],
  ["an invalid codec", (zk) => zk.setData("/a", "", { codec: {} as DataCodec<string> }), /cannot encode/],
  ["an unknown watch type", (zk) => zk.removeWatches("/a", "all"), /kind is all/],
  ["a missing auth scheme", (zk) => zk.addAuth(undefined, "x"), /the scheme must be a name/],
  ["a credential that is a number", (zk) => zk.addAuth("digest", 5), /string or bytes/],
  ["a reconfig argument that is not a string", (zk) => zk.reconfig({ joining: 5 }), /must be strings/],
  [
    "a version of 2^40 in a multi",
    (zk) =>
      zk
        .multi()
        .check("/a", { version: 2 ** 40 })
        .commit(),
    /32-bit/,
  ],
  ["data that is a number in a multi", (zk) => zk.multi().setData("/a", 5).commit(), /data must be bytes/],
  [
    "an option from another client library in a multi",
    (zk) => zk.multi().create("/a", "", { ephemeral: 1 }),
    /use mode: /,
  ],
  [
    "a TTL mode without ttlMs in a multi",
    (zk) => zk.multi().create("/a", "", { mode: 5 }).commit(),
    /ttlMs must be set for TTL modes only/,
  ],
  ["a path that is not a string in a multi", (zk) => zk.multi().delete(5).commit(), /a path must be a string/],
];
for (const [description, call, expected] of calls) {
  test(`rejects ${description} without sending anything`, async () => {
    const { zk, server, run } = await startHarness();
    const before = zk.counters.sentBytes;
    await assert.rejects(
      async () => call(zk),
      (error) => error instanceof BadArgumentsError && expected.test(error.message),
    );
    await run(1);
    assert.deepEqual([zk.counters.sentBytes, server.received.length], [before, 0]);
    const validCall = zk.exists("/a");
    await run(1);
    assert.ok(await validCall, "the rejected call broke the connection");
  });
}

const invalidConstructions: [string, () => unknown][] = [
  ["a connect string that is not a string", () => new ZooKeeper(5 as Untyped)],
  ["a credential without a scheme", () => new ZooKeeper("a:1", { auth: [{ scheme: "", auth: "x" }] })],
  ["an option from another client library", () => new ZooKeeper("a:1", { sessionTimeout: 5 } as Untyped)],
  ["a chroot that is not a path", () => new ZooKeeper("a:1", { chroot: "x" })],
];
for (const [description, construct] of invalidConstructions)
  test(`the constructor rejects ${description}`, () => assert.throws(construct, ClientOptionError));
