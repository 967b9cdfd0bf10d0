import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import {
  acl,
  BadArgumentsError,
  BadVersionError,
  CodecError,
  CREATOR_ALL_ACL,
  CreateMode,
  digestACL,
  fourLetterWord,
  InvalidACLError,
  json,
  NoAuthError,
  NoChildrenForEphemeralsError,
  NodeExistsError,
  NoNodeError,
  NotEmptyError,
  OPEN_ACL_UNSAFE,
  READ_ACL_UNSAFE,
  REQUEST_CHANNEL,
  ReplyTooLargeError,
  type RequestError,
  text,
  UnimplementedError,
  worldACL,
} from "../index.ts";
import type { ContractCase } from "./contract.ts";

/** Client contract tests for nodes, errors, transactions and access control. See contract.ts. */
export const dataCases: ContractCase[] = [
  {
    name: "nodes are created, read, changed and deleted",
    run: async ({ zk }) => {
      const { path, stat } = await zk.create("/a", "one");
      assert.equal(path, "/a");
      assert.deepEqual([stat.version, stat.dataLength, stat.numChildren, stat.ephemeralOwner], [0, 3, 0, 0n]);
      assert.equal((await zk.getData("/a")).data?.toString(), "one");
      const changed = await zk.setData("/a", Buffer.from([1, 2]), { version: 0 });
      assert.equal(changed.version, 1);
      assert.ok(changed.mzxid > stat.mzxid);
      assert.deepEqual((await zk.getData("/a")).data, Buffer.from([1, 2]));
      assert.equal((await zk.exists("/a"))?.version, 1);
      await zk.delete("/a", { version: 1 });
      assert.equal(await zk.exists("/a"), null);
    },
  },
  {
    name: "makeParents, orSet and ifExists work under concurrent changes",
    run: async ({ zk }) => {
      assert.equal((await zk.create("/p/q/r", "1", { makeParents: true })).path, "/p/q/r");
      assert.equal((await zk.getData("/p/q")).data, null);
      const set = await zk.create("/p/q/r", "2", { makeParents: true, orSet: true });
      assert.deepEqual([set.path, set.stat.version], ["/p/q/r", 1]);
      assert.equal((await zk.getData("/p/q/r")).data?.toString(), "2");
      await assert.rejects(zk.create("/p/q/r", "3", { makeParents: true }), NodeExistsError);
      await Promise.all(
        Array.from({ length: 20 }, async (_, i) => {
          await zk.create("/race/a", String(i), { makeParents: true, orSet: true, codec: text });
          await zk.delete("/race/a", { ifExists: true });
          await zk.delete("/race", { ifExists: true }).catch((error) => assert.ok(error instanceof NotEmptyError));
        }),
      );
      await zk.delete("/race", { ifExists: true });
      await assert.rejects(zk.delete("/race"), NoNodeError);
    },
  },
  {
    name: "ensurePath of the root creates a missing chroot and its ancestors",
    run: async ({ zk }) => {
      await zk.chroot("/a/b/c").ensurePath("/");
      await zk.chroot("/a/b/c").ensurePath("/");
      assert.deepEqual(await zk.listSubtree("/a"), ["/a", "/a/b", "/a/b/c"]);
    },
  },
  {
    name: "ensurePath of an existing node needs no permission on its parent",
    run: async ({ zk }) => {
      await zk.ensurePath("/app/team");
      await zk.setACL("/app", [worldACL("rda")]);
      await zk.ensurePath("/app/team");
      await zk.chroot("/app/team").ensurePath("/");
      await assert.rejects(zk.chroot("/app/other").ensurePath("/"), NoAuthError);
    },
  },
  {
    name: "errors name the missing node",
    run: async ({ zk }) => {
      const messages: [call: Promise<unknown>, says: RegExp][] = [
        [zk.create("/x/y/z"), /NONODE in create \/x\/y\/z: its parent \/x\/y does not exist; makeParents/],
        [zk.multi().create("/x/y").commit(), /operation 0 of a multi: its parent \/x does not exist/],
        [zk.chroot("/none").create("/a"), /the chroot .*\/none does not exist/],
        [zk.chroot("/none").create("/a", "", { makeParents: true }), /the chroot .*\/none does not exist/],
        [zk.chroot("/none").ensurePath("/a/b"), /the chroot .*\/none does not exist.*ensurePath\("\/"\)/],
        [zk.chroot("/none").getChildren("/"), /the chroot .*\/none does not exist/],
        [zk.getData("/x"), /NONODE in getData \/x$/],
      ];
      await Promise.all(
        messages.map(([call, expected]) =>
          assert.rejects(call, (error) => error instanceof NoNodeError && expected.test(error.message)),
        ),
      );
    },
  },
  {
    name: "null, empty and large data round-trip",
    run: async ({ zk }) => {
      const large = Buffer.alloc(900_000, 7);
      await zk.create("/null", null);
      await zk.create("/empty", new Uint8Array(0));
      await zk.create("/large", large);
      assert.equal((await zk.getData("/null")).data, null);
      assert.deepEqual((await zk.getData("/empty")).data, Buffer.alloc(0));
      assert.ok((await zk.getData("/large")).data?.equals(large));
    },
  },
  {
    name: "Unicode and long names round-trip",
    run: async ({ zk }) => {
      for (const name of ["ä", "名前", "with space", "a".repeat(300)]) {
        assert.equal((await zk.create(`/${name}`, name)).path, `/${name}`);
        assert.equal((await zk.getData(`/${name}`, { codec: text })).data, name);
      }
      assert.equal((await zk.getChildren("/")).children.length, 4);
    },
  },
  {
    name: "each error code has its own class, with code, path and op",
    run: async ({ zk }) => {
      await zk.create("/a");
      await zk.create("/a/b");
      await zk.create("/e", null, { mode: CreateMode.EPHEMERAL });
      const failures: [Promise<unknown>, typeof RequestError, number, string, string][] = [
        [zk.getData("/no"), NoNodeError, -101, "getData", "/no"],
        [zk.create("/a"), NodeExistsError, -110, "create", "/a"],
        [zk.create("/no/x"), NoNodeError, -101, "create", "/no/x"],
        [zk.create("/e/x"), NoChildrenForEphemeralsError, -108, "create", "/e/x"],
        [zk.setData("/a", "", { version: 5 }), BadVersionError, -103, "setData", "/a"],
        [zk.delete("/a/b", { version: 5 }), BadVersionError, -103, "delete", "/a/b"],
        [zk.delete("/a"), NotEmptyError, -111, "delete", "/a"],
        [zk.setACL("/a", OPEN_ACL_UNSAFE, { version: 5 }), BadVersionError, -103, "setACL", "/a"],
        [zk.create("/i", null, { acl: [acl("bogus", "x")] }), InvalidACLError, -114, "create", "/i"],
        [zk.create("/i", null, { acl: CREATOR_ALL_ACL }), InvalidACLError, -114, "create", "/i"],
      ];
      const outcomes = await Promise.allSettled(failures.map(([call]) => call));
      for (const [index, outcome] of outcomes.entries()) {
        const [, Class, code, op, path] = failures[index] as (typeof failures)[number];
        const error = outcome.status === "rejected" ? outcome.reason : undefined;
        assert.ok(error instanceof Class, `${op} ${path}: ${error}`);
        assert.deepEqual(
          [error.name, error.code, error.op, error.path, error.mayHaveHappened],
          [Class.name, code, op, path, false],
        );
      }
    },
  },
  {
    name: "invalid arguments are rejected without sending anything",
    run: async ({ zk }) => {
      // The size of a write is checked when its turn comes, which for a connection's first write is after discovery.
      await zk.create("/first");
      const before = zk.counters.sentBytes;
      const invalidCalls = [
        zk.getData("no-slash"),
        zk.getData("/ends/"),
        zk.create("/../x"),
        zk.getData("/nul\0"),
        zk.setData("/a", "", { version: 1.5 }),
        zk.create("/a", null, { ttlMs: 5 }),
        zk.create("/a", Buffer.alloc(2_000_000)),
        zk.create("/a", 1n, { codec: json() }),
        zk.create("/a", 1n, { codec: json(), idempotent: true }),
      ];
      await Promise.all(invalidCalls.map((call) => assert.rejects(call, BadArgumentsError)));
      const illTypedCalls = [
        zk.setData("/a", 5 as unknown as string),
        zk.getData(undefined as unknown as string),
        zk.create("/a", 5 as unknown as string, { protected: true }),
      ];
      await Promise.all(illTypedCalls.map((call) => assert.rejects(call, TypeError)));
      assert.equal(zk.counters.sentBytes, before);
    },
  },
  {
    name: "an error's stack includes the caller",
    run: async ({ zk }) => {
      const calls: Record<string, () => Promise<unknown>> = {
        read: () => zk.getData("/missing"),
        write: () => zk.setData("/missing", "x"),
        "with a codec": () => zk.getData("/missing", { codec: text }),
        "with a signal": () => zk.getData("/missing", { signal: new AbortController().signal, timeoutMs: 60_000 }),
        protected: () => zk.create("/missing/x", null, { protected: true }),
        idempotent: () => zk.setData("/missing", "x", { idempotent: true }),
        multi: () => zk.multi().delete("/missing").commit(),
        "of a view": () => zk.chroot("/missing").getChildren("/"),
        "one of many": () => Promise.all([zk.exists("/"), zk.getData("/missing")]),
      };
      const listener = (): void => undefined;
      for (const isTraced of [false, true]) {
        if (isTraced) subscribe(REQUEST_CHANNEL, listener);
        for (const [name, call] of Object.entries(calls)) {
          const caller = async (): Promise<unknown> => await call();
          const error = await caller().catch((reason: Error) => reason);
          assert.ok(error instanceof NoNodeError, name);
          assert.match(error.stack ?? "", /async caller/, `${name}${isTraced ? ", traced" : ""}`);
        }
      }
      unsubscribe(REQUEST_CHANNEL, listener);
    },
  },
  {
    name: "sequential names count up, and ephemeral nodes belong to the session",
    run: async ({ zk }) => {
      await zk.create("/q");
      const mode = CreateMode.EPHEMERAL_SEQUENTIAL;
      const first = await zk.create("/q/n-", null, { mode });
      const second = await zk.create("/q/", null, { mode });
      assert.deepEqual([first.path, second.path], ["/q/n-0000000000", "/q/0000000001"]);
      assert.equal(first.stat.ephemeralOwner, zk.session.id);
      assert.deepEqual((await zk.getEphemerals()).sort(), [second.path, first.path]);
      assert.deepEqual(await zk.getEphemerals("/q/n"), [first.path]);
    },
  },
  {
    name: "containers and TTL nodes are created",
    run: async ({ zk }) => {
      assert.equal((await zk.create("/c", null, { mode: CreateMode.CONTAINER })).stat.ephemeralOwner, 0n);
      try {
        const mode = CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL;
        assert.match((await zk.create("/t", null, { mode, ttlMs: 60_000 })).path, /^\/t\d{10}$/);
      } catch (error) {
        // The server rejects TTL nodes if zookeeper.extendedTypesEnabled is off.
        assert.ok(error instanceof UnimplementedError);
      }
    },
  },
  {
    name: "a multi is atomic and returns one result per operation",
    run: async ({ zk }) => {
      await zk.create("/a", "0");
      const [created, checked, changed, sequential, deleted] = await zk
        .multi()
        .create("/m", "1")
        .check("/a", { version: 0 })
        .setData("/a", "1", { version: 0 })
        .create("/m/s-", null, { mode: CreateMode.PERSISTENT_SEQUENTIAL })
        .delete("/m/s-0000000000")
        .commit();
      assert.deepEqual([created.path, checked, changed.version, deleted], ["/m", undefined, 1, undefined]);
      assert.equal(sequential.path, "/m/s-0000000000");
      assert.equal(created.stat.czxid, changed.mzxid);
      assert.deepEqual(await zk.multi().commit(), []);
    },
  },
  {
    name: "a failed multi changes nothing and identifies the failed operation",
    run: async ({ zk }) => {
      await zk.create("/a");
      const failing = zk.multi().create("/m").setData("/a", "x", { version: 9 }).delete("/a").commit();
      await assert.rejects(failing, (error) => {
        assert.ok(error instanceof BadVersionError);
        assert.deepEqual([error.index, error.op, error.path], [1, "setData", "/a"]);
        return true;
      });
      assert.equal(await zk.exists("/m"), null);
    },
  },
  {
    name: "each read of a multiRead succeeds or fails on its own",
    run: async ({ zk }) => {
      await zk.create("/a", "1");
      await zk.create("/a/b");
      const [data, missing, children] = await zk.multiRead().getData("/a").getData("/no").getChildren("/a").commit();
      assert.equal(data.status === "fulfilled" && data.value.data?.toString(), "1");
      assert.ok(missing.status === "rejected" && missing.reason instanceof NoNodeError);
      assert.deepEqual(children, { status: "fulfilled", value: ["b"] });
    },
  },
  {
    name: "multi and multiRead operations accept codecs",
    run: async ({ zk }) => {
      const codec = json<{ port: number }>();
      await zk.multi().create("/a", { port: 1 }, { codec }).create("/b", "no JSON").commit();
      await zk.multi().setData("/a", { port: 2 }, { codec, version: 0 }).commit();
      const [good, bad] = await zk.multiRead().getData("/a", { codec }).getData("/b", { codec }).commit();
      assert.deepEqual(good.status === "fulfilled" && good.value.data, { port: 2 });
      assert.ok(bad.status === "rejected" && bad.reason instanceof CodecError && bad.reason.path === "/b");
      assert.throws(() => zk.multi().setData("/a", 1n, { codec: json() }), BadArgumentsError);
    },
  },
  {
    name: "digest authentication grants access to protected nodes",
    run: async ({ zk, connect }) => {
      await zk.create("/s", "secret", { acl: [digestACL("me", "pw")] });
      await assert.rejects(zk.getData("/s"), NoAuthError);
      await zk.addAuth("digest", "me:pw");
      assert.equal((await zk.getData("/s")).data?.toString(), "secret");
      assert.ok((await zk.whoAmI()).some(({ authScheme, user }) => authScheme === "digest" && user === "me"));
      const { acl: entries, stat } = await zk.getACL("/s");
      assert.deepEqual(entries, [digestACL("me", "pw")]);
      assert.equal((await zk.setACL("/s", READ_ACL_UNSAFE, { version: stat.aversion })).aversion, 1);
      const other = await connect({ auth: [{ scheme: "digest", auth: "me:pw" }] });
      await other.create("/mine", null, { acl: CREATOR_ALL_ACL });
      assert.deepEqual((await other.getACL("/mine")).acl, [digestACL("me", "pw")]);
      await other.delete("/mine");
    },
  },
  {
    name: "a chroot view shares the session and uses relative paths",
    run: async ({ zk }) => {
      await zk.ensurePath("/x/y");
      const view = zk.chroot("/x/y");
      assert.equal((await view.create("/z")).path, "/z");
      assert.deepEqual((await view.getChildren("/")).children, ["z"]);
      assert.ok(await zk.exists("/x/y/z"));
      assert.equal(view.session.id, zk.session.id);
      await view.create("/e", null, { mode: CreateMode.EPHEMERAL });
      await zk.create("/e", null, { mode: CreateMode.EPHEMERAL });
      assert.deepEqual(await view.getEphemerals(), ["/e"]);
      assert.deepEqual((await zk.getEphemerals()).sort(), ["/e", "/x/y/e"]);
      const [createResult] = await view.multi().create("/m").commit();
      assert.equal(createResult.path, "/m");
      await assert.rejects(view.getData("/no"), (error) => error instanceof NoNodeError && error.path === "/no");
    },
  },
  {
    name: "codecs encode, decode and report invalid data",
    run: async ({ zk }) => {
      const numbers = json<number[]>();
      await zk.create("/j", [1, 2], { codec: numbers });
      const { data } = await zk.getData("/j", { codec: numbers });
      assert.deepEqual(data, [1, 2]);
      await zk.setData("/j", "{");
      await assert.rejects(
        zk.getData("/j", { codec: numbers }),
        (error) => error instanceof CodecError && error.path === "/j",
      );
      await assert.rejects(zk.setData("/j", undefined as unknown as number[], { codec: numbers }), BadArgumentsError);
    },
  },
  {
    name: "subtrees are created, counted, listed and deleted",
    run: async ({ zk }) => {
      await zk.ensurePath("/t/a/b");
      await zk.ensurePath("/t/a/c");
      assert.equal(await zk.getAllChildrenNumber("/t"), 3);
      assert.deepEqual((await zk.listSubtree("/t")).sort(), ["/t", "/t/a", "/t/a/b", "/t/a/c"]);
      await zk.deleteSubtree("/t");
      await zk.deleteSubtree("/t");
      assert.equal(await zk.exists("/t"), null);
    },
  },
  {
    name: "an oversized response fails only its own call",
    run: async ({ zk, connect }) => {
      await zk.create("/big", Buffer.alloc(100_000));
      await zk.create("/small", "s");
      const limitedClient = await connect({ maxReplyBytes: 50_000 });
      const big = limitedClient.getData("/big");
      const small = limitedClient.getData("/small");
      await assert.rejects(big, (error) => error instanceof ReplyTooLargeError && /maxReplyBytes/.test(error.message));
      assert.equal((await small).data?.toString(), "s");
    },
  },
  {
    name: "sync, getConfig, srvr and getChildren with many children work",
    run: async ({ zk, server }) => {
      await zk.sync();
      assert.match(await fourLetterWord(server, "srvr"), /Mode: /);
      assert.ok((await zk.getConfig()).stat.czxid >= 0);
      await Promise.all(Array.from({ length: 2000 }, (_, i) => zk.create(`/n${i}`)));
      assert.equal((await zk.getChildren("/")).children.length, 2000);
    },
  },
];
