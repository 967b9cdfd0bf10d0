import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import {
  AbortError,
  ClosedError,
  ConnectionLossError,
  CreateMode,
  type LostEvent,
  REQUEST_CHANNEL,
  RequestTimeoutError,
  SessionExpiredError,
  type WatchEvent,
  type ZooKeeper,
} from "../index.ts";
import { type ContractCase, sessionEvent } from "./contract.ts";

type AnyEvent = WatchEvent | LostEvent;
const formatEvent = (event: AnyEvent): string => `${event.type} ${event.path}`;
/** Resolves once all earlier responses and watch events have arrived. */
const roundTrip = (zk: ZooKeeper): Promise<unknown> => zk.exists("/");

/** Client contract tests for ordering, watches, connection loss and session expiry. See contract.ts. */
export const sessionCases: ContractCase[] = [
  {
    name: "calls take effect in call order for any maxInFlight",
    run: async ({ zk, connect }) => {
      await zk.create("/n", "");
      for (const maxInFlight of [1, 7, 1000]) {
        const limitedClient = await connect({ maxInFlight });
        const before = (await zk.exists("/n"))?.version ?? 0;
        const stats = await Promise.all(Array.from({ length: 500 }, (_, i) => limitedClient.setData("/n", String(i))));
        assert.deepEqual(
          stats.map((stat) => stat.version),
          stats.map((_, i) => before + i + 1),
        );
        await limitedClient.drained();
      }
    },
  },
  {
    name: "one-shot watches fire once: data, children, existence",
    run: async ({ zk, connect }) => {
      const other = await connect();
      await zk.create("/a", "0");
      const events: string[] = [];
      const watch = (event: AnyEvent): void => void events.push(formatEvent(event));
      await zk.getData("/a", { watch });
      await zk.exists("/b", { watch });
      await zk.getChildren("/a", { watch });
      await other.setData("/a", "1");
      await other.create("/b");
      await other.create("/a/c");
      await other.setData("/a", "2");
      await zk.sync();
      await roundTrip(zk);
      assert.deepEqual(events, ["dataChanged /a", "created /b", "childrenChanged /a"]);
    },
  },
  {
    name: "a persistent watch is an async iterable that is removed when the loop exits",
    run: async ({ zk }) => {
      await zk.create("/a");
      const watch = await zk.addWatch("/a");
      const eventNames: string[] = [];
      const loop = (async () => {
        for await (const event of watch) if (eventNames.push(formatEvent(event)) === 3) break;
      })();
      await zk.setData("/a", "1");
      await zk.create("/a/b");
      await zk.setData("/a/b", "not seen");
      await zk.setData("/a", "2");
      await loop;
      assert.deepEqual(eventNames, ["dataChanged /a", "childrenChanged /a", "dataChanged /a"]);
      const before = zk.counters.watchEvents;
      await zk.setData("/a", "3");
      await roundTrip(zk);
      assert.equal(zk.counters.watchEvents, before);
      assert.deepEqual(await watch.next(), { done: true, value: undefined });
    },
  },
  {
    name: "a recursive watch reports all descendants with zxids, but no childrenChanged",
    run: async ({ zk }) => {
      const events: AnyEvent[] = [];
      const watch = await zk.addWatch("/", { recursive: true, listener: (event) => events.push(event) });
      const { stat } = await zk.create("/a");
      await zk.create("/a/b");
      await zk.setData("/a/b", "1");
      await zk.delete("/a/b");
      await roundTrip(zk);
      assert.deepEqual(events.map(formatEvent), ["created /a", "created /a/b", "dataChanged /a/b", "deleted /a/b"]);
      assert.ok(events[0]?.zxid === null || events[0]?.zxid === stat.czxid);
      await watch.close();
      await zk.create("/c");
      await roundTrip(zk);
      assert.equal(events.length, 4);
    },
  },
  {
    name: "two watches on one path are independent",
    run: async ({ zk }) => {
      const first = await zk.addWatch("/a");
      const second = await zk.addWatch("/a");
      await first.close();
      await zk.create("/a");
      assert.equal((await second.next()).value?.type, "created");
      await second.close();
    },
  },
  {
    name: "a watch event arrives before the changed data",
    run: async ({ zk, connect }) => {
      const other = await connect();
      await zk.create("/a", "0");
      for (let round = 1; round <= 50; round++) {
        let isNotified = false;
        await zk.getData("/a", {
          watch: () => {
            isNotified = true;
          },
        });
        const write = other.setData("/a", String(round));
        for (;;) {
          const { data } = await zk.getData("/a");
          if (data?.toString() !== String(round)) continue;
          assert.ok(isNotified, `round ${round}: the new data was read before the event`);
          break;
        }
        await write;
      }
    },
  },
  {
    name: "an iterating consumer also sees the event first",
    run: async ({ zk, connect }) => {
      const other = await connect();
      await zk.create("/a", "0");
      const watch = await zk.addWatch("/a");
      let events = 0;
      const loop = (async () => {
        for await (const _ of watch) events++;
      })();
      for (let round = 1; round <= 50; round++) {
        const write = other.setData("/a", String(round));
        for (;;) {
          const { data } = await zk.getData("/a");
          if (data?.toString() !== String(round)) continue;
          assert.ok(events >= round, `round ${round}: the new data was read before the event`);
          break;
        }
        await write;
      }
      await watch.close();
      await loop;
    },
  },
  {
    name: "a call rejects on abort or timeout",
    run: async ({ connectThrough }) => {
      const { zk, proxy } = await connectThrough();
      // The first write of a connection is not sent until the server has answered the discovery read.
      await zk.create("/first");
      proxy.mutesServer = true;
      await assert.rejects(zk.setData("/x", "", { timeoutMs: 50 }), (error) => {
        return error instanceof RequestTimeoutError && error.mayHaveHappened;
      });
      const controller = new AbortController();
      const call = zk.getData("/x", { signal: controller.signal });
      controller.abort(new Error("enough"));
      await assert.rejects(call, (error) => error instanceof AbortError && (error.cause as Error).message === "enough");
      await assert.rejects(zk.getData("/x", { signal: AbortSignal.abort() }), AbortError);
    },
  },
  {
    name: "after a connection loss the session resumes, reads are retried and writes fail with mayHaveHappened",
    run: async ({ connectThrough }) => {
      const { zk, proxy } = await connectThrough({ resolveWrites: false });
      await zk.create("/a", "0");
      const { id } = zk.session;
      proxy.mutesServer = true;
      const read = zk.getData("/a");
      const write = zk.setData("/a", "1");
      const reconnected = sessionEvent(zk, "connected");
      setTimeout(() => {
        proxy.mutesServer = false;
        proxy.cut();
      }, 50);
      await assert.rejects(write, (error) => error instanceof ConnectionLossError && error.mayHaveHappened);
      assert.ok(await read);
      await reconnected;
      assert.equal(zk.session.id, id);
    },
  },
  {
    name: "a write whose response is lost is resolved if the server has the feature, and is otherwise in doubt",
    run: async ({ connectThrough }) => {
      const { zk, proxy } = await connectThrough();
      await zk.create("/q");
      const canResolve = (await zk.features()).includes("write-resolution");
      proxy.mutesServer = true;
      const write = zk.create("/q/n-", null, { mode: CreateMode.PERSISTENT_SEQUENTIAL });
      setTimeout(() => {
        proxy.mutesServer = false;
        proxy.cut();
      }, 50);
      if (!canResolve) return assert.rejects(write, { name: "ConnectionLossError", mayHaveHappened: true });
      assert.equal((await write).path, "/q/n-0000000000");
      assert.deepEqual((await zk.getChildren("/q")).children, ["n-0000000000"]);
    },
  },
  {
    name: "watches survive a connection loss and report missed changes",
    run: async ({ zk, connectThrough }) => {
      const { zk: proxied, proxy } = await connectThrough();
      await zk.create("/a", "0");
      await zk.create("/gone");
      const events: string[] = [];
      const listener = (event: AnyEvent): void => void events.push(formatEvent(event));
      await proxied.exists("/new", { watch: listener });
      await proxied.getData("/gone", { watch: listener });
      await proxied.addWatch("/a", { listener: (event) => events.push(`persistent ${formatEvent(event)}`) });
      await proxied.addWatch("/", {
        recursive: true,
        listener: (event) => events.push(`recursive ${formatEvent(event)}`),
      });
      proxy.accepts = false;
      const suspended = sessionEvent(proxied, "suspended");
      proxy.cut();
      await suspended;
      await zk.create("/new");
      await zk.delete("/gone");
      await zk.setData("/a", "1");
      proxy.accepts = true;
      await roundTrip(proxied);
      await roundTrip(proxied);
      const recursiveEvents = (await proxied.features()).includes("watch-replay")
        ? ["recursive created /new", "recursive deleted /gone", "recursive dataChanged /a"]
        : ["recursive gap /", "persistent gap /a"];
      const expected = ["created /new", "deleted /gone", "persistent dataChanged /a", ...recursiveEvents];
      assert.deepEqual(events.sort(), expected.sort());
      events.length = 0;
      await zk.setData("/a", "2");
      await proxied.sync();
      await roundTrip(proxied);
      assert.deepEqual(events.sort(), ["persistent dataChanged /a", "recursive dataChanged /a"]);
    },
  },
  {
    name: "a watch with since gets the past events, or a gap from a server without watch replay",
    run: async ({ zk, connect }) => {
      const { stat } = await zk.create("/a");
      await zk.multi().create("/a/b").setData("/a/b", "1").commit();
      await zk.delete("/a/b");
      await zk.create("/other");
      for (const client of [await connect(), await connect({ extensions: false })]) {
        const events: string[] = [];
        await client.sync();
        const listener = (event: AnyEvent): void => void events.push(formatEvent(event));
        await client.addWatch("/a", { recursive: true, since: stat.czxid, listener });
        const hasWatchReplay = (await client.features()).includes("watch-replay");
        assert.deepEqual(events, hasWatchReplay ? ["created /a/b", "dataChanged /a/b", "deleted /a/b"] : ["gap /a"]);
      }
    },
  },
  {
    name: "a reconnect without changes produces no events",
    run: async ({ zk, connectThrough }) => {
      const { zk: proxied, proxy } = await connectThrough();
      await zk.create("/a", "0");
      const events: string[] = [];
      await proxied.addWatch("/a", { listener: (event) => events.push(formatEvent(event)) });
      await proxied.getData("/a", { watch: (event) => events.push(formatEvent(event)) });
      await proxied.sync();
      const reconnected = sessionEvent(proxied, "connected");
      proxy.cut();
      await reconnected;
      await roundTrip(proxied);
      assert.deepEqual(events, []);
    },
  },
  {
    name: "watches that need several setWatches packets are restored",
    run: async ({ zk, connectThrough }) => {
      const { zk: proxied, proxy } = await connectThrough();
      const paths = Array.from({ length: 1500 }, (_, i) => `/${"w".repeat(180)}-${i}`);
      let events = 0;
      await Promise.all(paths.map((path) => proxied.exists(path, { watch: () => events++ })));
      const reconnected = sessionEvent(proxied, "connected");
      proxy.cut();
      await reconnected;
      await roundTrip(proxied);
      await Promise.all(paths.map((path) => zk.create(path)));
      await proxied.sync();
      await roundTrip(proxied);
      assert.equal(events, paths.length);
    },
  },
  {
    name: "protected and idempotent writes are applied once when the response is lost",
    run: async ({ zk, connectThrough }) => {
      const { zk: proxied, proxy } = await connectThrough({ resolveWrites: false });
      await zk.create("/q");
      await zk.create("/a", "0");
      await zk.create("/d");
      const withLostResponse = async <T>(call: () => Promise<T>): Promise<T> => {
        proxy.mutesServer = true;
        const outcome = call();
        outcome.catch(() => undefined);
        await new Promise((resolve) => setTimeout(resolve, 100));
        proxy.mutesServer = false;
        proxy.cut();
        return outcome;
      };
      const mode = CreateMode.EPHEMERAL_SEQUENTIAL;
      const created = await withLostResponse(() => proxied.create("/q/lock-", "x", { mode, protected: true }));
      assert.match(created.path, /^\/q\/_c_[0-9a-f-]{36}-lock-\d{10}$/);
      assert.deepEqual((await zk.getChildren("/q")).children, [created.path.slice(3)]);
      assert.equal(
        (await withLostResponse(() => proxied.setData("/a", "1", { version: 0, idempotent: true }))).version,
        1,
      );
      assert.equal((await withLostResponse(() => proxied.create("/i", "x", { idempotent: true }))).path, "/i");
      await withLostResponse(() => proxied.delete("/d", { idempotent: true }));
      assert.equal(await zk.exists("/d"), null);
    },
  },
  {
    name: "a guaranteed delete continues after its call has failed",
    run: async ({ zk, connectThrough }) => {
      const { zk: proxied, proxy } = await connectThrough();
      await zk.create("/d");
      proxy.accepts = false;
      const suspended = sessionEvent(proxied, "suspended");
      proxy.cut();
      await suspended;
      await assert.rejects(proxied.delete("/d", { guaranteed: true, timeoutMs: 100 }), RequestTimeoutError);
      const deletion = new Promise((resolve) => void zk.exists("/d", { watch: resolve }));
      proxy.accepts = true;
      await deletion;
    },
  },
  {
    name: "a closing client rejects protected and guaranteed writes without retrying",
    run: async ({ zk, connect }) => {
      const closing = await connect();
      const closed = closing.close();
      await assert.rejects(closing.create("/p", null, { protected: true }), ClosedError);
      await assert.rejects(closing.delete("/p", { guaranteed: true }), ClosedError);
      await closed;
      assert.deepEqual(
        (await zk.getChildren("/")).children.filter((name) => name.includes("p")),
        [],
      );
    },
  },
  {
    name: "a session moves to another client by id and password, and ends with close",
    run: async ({ zk, connect }) => {
      const first = await connect();
      await first.create("/e", null, { mode: CreateMode.EPHEMERAL });
      const second = await connect({ session: first.session });
      assert.equal(second.session.id, first.session.id);
      assert.deepEqual(await second.getEphemerals(), ["/e"]);
      await second.close();
      assert.equal(await zk.exists("/e"), null);
    },
  },
  {
    name: "a wrong password does not open a session",
    run: async ({ zk, connect }) => {
      const stolen = { id: zk.session.id, password: new Uint8Array(16) };
      await assert.rejects(connect({ session: stolen }), SessionExpiredError);
    },
  },
  {
    name: "session expiry ends watches, unless renewSession restores them and reports a gap",
    run: async ({ zk, connectThrough }) => {
      const nonRenewing = await connectThrough({ sessionTimeoutMs: 4000 });
      const renewing = await connectThrough({ sessionTimeoutMs: 4000, renewSession: true });
      const nonRenewingEvents: string[] = [];
      const renewingEvents: string[] = [];
      await nonRenewing.zk.exists("/a", { watch: (event) => nonRenewingEvents.push(formatEvent(event)) });
      const iterableWatch = await nonRenewing.zk.addWatch("/");
      await renewing.zk.exists("/a", { watch: (event) => renewingEvents.push(formatEvent(event)) });
      await renewing.zk.addWatch("/", { listener: (event) => renewingEvents.push(formatEvent(event)) });
      await renewing.zk.create("/e", null, { mode: CreateMode.EPHEMERAL });
      const oldSessionId = renewing.zk.session.id;
      const expirations = [sessionEvent(nonRenewing.zk, "expired"), sessionEvent(renewing.zk, "expired")];
      const maybeExpired = sessionEvent(nonRenewing.zk, "maybeExpired");
      for (const { proxy } of [nonRenewing, renewing]) {
        proxy.accepts = false;
        proxy.cut();
      }
      await maybeExpired;
      assert.equal(nonRenewing.zk.state, "maybeExpired");
      await Promise.all(expirations);
      renewing.proxy.accepts = true;
      await assert.rejects(nonRenewing.zk.getData("/a"), SessionExpiredError);
      const iterating = (async () => {
        for await (const _ of iterableWatch);
      })();
      await assert.rejects(iterating, SessionExpiredError);
      assert.deepEqual(nonRenewingEvents, ["lost /a"]);
      await roundTrip(renewing.zk);
      assert.notEqual(renewing.zk.session.id, oldSessionId);
      assert.ok(renewingEvents.includes("gap /"), renewingEvents.join());
      await zk.create("/a");
      await renewing.zk.sync();
      await roundTrip(renewing.zk);
      assert.ok(renewingEvents.includes("created /a"), renewingEvents.join());
    },
  },
  {
    name: "after a pause longer than the session timeout, maybeExpired is emitted before any queued callback",
    run: async ({ connect }) => {
      const zk = await connect({ sessionTimeoutMs: 4000, stallGuard: true });
      const order: string[] = [];
      zk.onSessionEvent((event) => order.push(event.type));
      const read = zk.getAllChildrenNumber("/").finally(() => order.push("answer"));
      await new Promise((resolve) => setImmediate(resolve));
      const timers = [1, 1000, 3000].map(
        (ms) =>
          new Promise<void>((resolve) => {
            setTimeout(() => resolve(void order.push(`timer ${ms}`)), ms);
          }),
      );
      setImmediate(() => order.push("immediate"));
      const blocked = Promise.resolve().then(() => {
        for (const until = performance.now() + 4200; performance.now() < until;);
      });
      await blocked.then(() => order.push("continuation"));
      await Promise.all([read.catch(() => undefined), ...timers]);
      assert.equal(order[0], "maybeExpired", order.join());
      for (const expectedEntry of ["continuation", "timer 1", "timer 3000", "answer"]) {
        assert.ok(order.includes(expectedEntry), `${expectedEntry} is missing among ${order.join()}`);
      }
    },
  },
  {
    name: "every call is published on the diagnostics channel",
    run: async ({ zk }) => {
      const traces: { op: string; result: string; path: string; replyBytes: number }[] = [];
      const listener = (message: unknown): void => void traces.push(message as (typeof traces)[number]);
      subscribe(REQUEST_CHANNEL, listener);
      await zk.create("/a", "x");
      await zk.getData("/no").catch(() => undefined);
      unsubscribe(REQUEST_CHANNEL, listener);
      const testTraces = traces.filter(({ path }) => /\/(a|no)$/.test(path));
      assert.deepEqual(
        testTraces.map(({ op, result }) => [op, result]),
        [
          ["create", "OK"],
          ["getData", "NoNodeError"],
        ],
      );
      assert.ok((testTraces[0]?.replyBytes ?? 0) > 80);
    },
  },
  {
    name: "updateServerList keeps the session",
    run: async ({ zk, connectThrough, server }) => {
      const { zk: moving, proxy } = await connectThrough();
      const { id } = moving.session;
      moving.updateServerList(server);
      await moving.exists("/");
      await proxy.stop();
      await moving.exists("/");
      assert.equal(moving.session.id, id);
      assert.equal(moving.server, server);
      assert.notEqual(zk.session.id, id);
    },
  },
];
