import assert from "node:assert/strict";
import { test } from "node:test";
import { CodecError, RequestTimeoutError, type StandardSchema, worldACL } from "@vivarium/client";
import { ObservedClient } from "../contract/observed-client.ts";
import {
  NoInstanceError,
  RecipeClosedError,
  randomInstance,
  roundRobin,
  ServiceDiscovery,
  type ServiceInstance,
  serviceUrl,
  sticky,
  zoneFirst,
} from "../index.ts";
import { interruptedWriteTest, recipeTest, type TestContext } from "../testing/recipe-test.ts";
import { instanceCodec } from "./service-instance.ts";

const HEAD = '{"name":"api","id":"id-1","address":"10.0.0.1","port":8080,';
const TAIL = '"registrationTimeUTC":1700000000000,"serviceType":"DYNAMIC","uriSpec":';
const PARTS =
  '{"parts":[{"value":"scheme","variable":true},{"value":"://","variable":false},{"value":"address","variable":true},' +
  '{"value":":","variable":false},{"value":"port","variable":true}]}';

/** JSON written by Curator 5.9.0, with the expected decoded fields. */
const CURATOR_SAMPLES: readonly (readonly [string, Partial<ServiceInstance>])[] = [
  [`${HEAD}"sslPort":null,"payload":null,${TAIL}null}`, { payload: null, sslPort: null, uriSpec: null, enabled: true }],
  [
    `${HEAD}"sslPort":8443,"payload":"text",${TAIL}${PARTS}}`,
    { payload: "text", sslPort: 8443, uriSpec: "{scheme}://{address}:{port}" },
  ],
  [
    `${HEAD}"sslPort":null,"payload":{"@class":"java.util.TreeMap","weight":3,"zone":"a"},${TAIL}null}`,
    { payload: { weight: 3, zone: "a" } },
  ],
  [`${HEAD}"sslPort":null,"payload":["java.lang.Long",5],${TAIL}null}`, { payload: 5 }],
  [`${HEAD}"sslPort":null,"payload":["java.util.ArrayList",["a"]],${TAIL}null}`, { payload: ["a"] }],
  ['{"name":"api","id":"i","more":1}', { address: null, port: null, registrationTimeUTC: 0, serviceType: "DYNAMIC" }],
];

test("instances round-trip through Curator's JSON format", async () => {
  const codec = instanceCodec({});
  for (const [serialized, expected] of CURATOR_SAMPLES) {
    const instance = await codec.decode(Buffer.from(serialized), "/s/api/i");
    assert.deepEqual({ ...instance, ...expected }, instance);
    const reencoded = String(codec.encode(instance));
    assert.deepEqual(await codec.decode(Buffer.from(reencoded), "/s/api/i"), instance);
  }
  const [plain = "", , , , list = ""] = CURATOR_SAMPLES.map(([serialized]) => serialized);
  for (const serialized of [plain, list]) {
    const instance = await codec.decode(Buffer.from(serialized), "/s/api/i");
    assert.deepEqual(JSON.parse(String(codec.encode(instance))), JSON.parse(serialized));
  }
  const typed = instanceCodec<{ zone: string }>({ payloadClass: "com.example.Meta" });
  const instance = await typed.decode(Buffer.from(plain), "/s/api/i");
  assert.match(String(typed.encode({ ...instance, payload: { zone: "a" } })), /"@class":"com.example.Meta","zone":"a"/);
  await assert.rejects(async () => codec.decode(Buffer.from("[]"), "/s/api/i"), CodecError);
});

test("URLs are built as in Curator", async () => {
  const [, [serialized] = [""]] = CURATOR_SAMPLES;
  const instance = await instanceCodec({}).decode(Buffer.from(serialized), "/s/api/i");
  assert.equal(serviceUrl(instance), "https://10.0.0.1:8080");
  assert.equal(serviceUrl({ ...instance, uriSpec: null }), "https://10.0.0.1:8443");
  assert.equal(
    serviceUrl({ ...instance, uriSpec: "{scheme}://{ name }.{domain}/{[}{id}{]}" }, { domain: "x" }),
    "https://api.x/{id-1}",
  );
});

interruptedWriteTest(
  "registered instances are discovered, and unregistered ones disappear",
  async ({ server, zk, connect, advance }) => {
    const discovery = new ServiceDiscovery<{ zone: string }>(zk, "/services");
    assert.deepEqual([await discovery.names(), await discovery.instances("api")], [[], []]);
    const api = discovery.service("api");
    assert.throws(
      () => api.pick(),
      (error) => error instanceof NoInstanceError && /await start\(\)/.test(error.message),
    );
    await api.start();
    assert.throws(
      () => api.pick(),
      (error) => error instanceof NoInstanceError && /no instance/.test(error.message),
    );
    const other = await connect({ renewSession: true });
    const registration = await new ServiceDiscovery<{ zone: string }>(other, "/services").register({
      name: "api",
      id: "one",
      address: "10.0.0.7",
      port: 80,
      payload: { zone: "eu" },
    });
    await advance();
    assert.equal(serviceUrl(api.pick()), "http://10.0.0.7:80");
    await registration.update({ payload: { zone: "us" } });
    // The instance is registered again in the new session, with the updated payload (CURATOR-181).
    await server.expireSession(other);
    await advance(5000);
    assert.deepEqual(api.pick().payload, { zone: "us" });
    // A reconnection within the session writes nothing (CURATOR-320).
    const before = server.node("/services/api/one")?.stat;
    server.disconnect(other);
    await advance(5000);
    assert.deepEqual(server.node("/services/api/one")?.stat, before);
    assert.deepEqual(await discovery.names(), ["api"]);
    await registration.update({ enabled: false });
    await advance();
    assert.deepEqual([api.instances, api.names], [[], ["one"]]);
    // A closed registration is not re-created (CURATOR-164).
    server.dropNextReply("delete");
    await server.advanceUntil(registration.close());
    await advance(5000);
    assert.deepEqual(api.names, []);
    await assert.rejects(
      discovery.register({ name: "a/b", payload: { zone: "eu" } }),
      /invalid child name "a\/b" under \/services/,
    );
    await api.close();
  },
);

recipeTest("a failing instance is excluded temporarily, unless all instances are failing", async ({ zk, advance }) => {
  const discovery = new ServiceDiscovery(zk, "/services");
  const registrations = await Promise.all(["a", "b"].map((id) => discovery.register({ name: "api", id })));
  await zk.create("/services/api/foreign", "?");
  const api = await discovery.service("api", { exclusionMs: 1000 }).start();
  assert.deepEqual([...api.problems.keys()], ["/services/api/foreign"]);
  const failing = (): Promise<never> =>
    api.run(({ id }) => {
      throw new Error(id);
    });
  const pickFourIds = (): string => Array.from({ length: 4 }, () => api.pick().id).join("");
  assert.equal(pickFourIds(), "abab");
  for (let times = 0; times < 3; times++) await assert.rejects(failing());
  assert.equal(pickFourIds(), "bbbb");
  await assert.rejects(failing(), /b/);
  assert.equal(pickFourIds().length, 4);
  await advance(1000);
  assert.match(pickFourIds(), /^(ab|ba){2}$/);
  await api.close();
  await Promise.all(registrations.map((registration) => registration.close()));
});

for (const [title, errorOf, isExcluded] of [
  ["the reason of its signal", (reason: unknown) => reason, false],
  ["an error that its signal has caused", (cause: unknown) => new Error("aborted", { cause }), false],
  ["an unrelated error", () => new Error("connection refused"), true],
] as const) {
  recipeTest(
    `a cancelled call that throws ${title} ${isExcluded ? "excludes" : "keeps"} the instance`,
    async ({ zk }) => {
      const discovery = new ServiceDiscovery(zk, "/services");
      for (const id of ["a", "b"]) await discovery.register({ name: "api", id });
      const provider = discovery.service("api", { maxErrors: 1 });
      const controller = new AbortController();
      const call = (_: unknown, stop: AbortSignal): never => {
        controller.abort();
        throw errorOf(stop.reason);
      };
      await assert.rejects(provider.run(call, { signal: controller.signal }));
      assert.deepEqual([provider.pick().id, provider.pick().id].sort(), [isExcluded ? "b" : "a", "b"]);
      await zk.close();
    },
  );
}

test("strategies", () => {
  const instance = (id: string): ServiceInstance<{ zone: string }> =>
    ({ id, payload: { zone: id.slice(0, 2) } }) as ServiceInstance<{ zone: string }>;
  const instances = ["eu1", "eu2", "us1"].map(instance);
  let callCount = 0;
  const fakeRandomInt = (below: number): number => callCount++ % below;
  const ids = (strategy: ReturnType<typeof randomInstance<{ zone: string }>>, candidates = instances): string =>
    Array.from({ length: 4 }, () => strategy(candidates, fakeRandomInt).id).join(" ");
  assert.equal(ids(roundRobin()), "eu1 eu2 us1 eu1");
  assert.equal(ids(randomInstance()), "eu1 eu2 us1 eu1");
  assert.equal(ids(zoneFirst("us")), "us1 us1 us1 us1");
  assert.equal(ids(zoneFirst("eu")), "eu1 eu2 eu1 eu2");
  assert.equal(ids(zoneFirst("asia")), "eu1 eu2 us1 eu1");
  const stickyStrategy = sticky(roundRobin<{ zone: string }>());
  assert.equal(ids(stickyStrategy), "eu1 eu1 eu1 eu1");
  assert.equal(ids(stickyStrategy, instances.slice(1)), "eu2 eu2 eu2 eu2");
});

recipeTest("a STATIC instance stays registered until it is unregistered", async ({ server, connect, advance }) => {
  const client = await connect();
  const instance = { name: "db", id: "main", serviceType: "STATIC", port: 1 } as const;
  const registration = await new ServiceDiscovery(client, "/services").register(instance);
  await registration.update({ port: 2 });
  await client.close();
  await advance(60_000);
  const other = new ServiceDiscovery(await connect(), "/services");
  assert.deepEqual(
    (await other.instances("db")).map(({ port, serviceType }) => `${port} ${serviceType}`),
    ["2 STATIC"],
  );
  await (await other.register(instance)).close();
  assert.equal(server.node("/services/db/main"), undefined);
});

for (const serviceType of ["DYNAMIC", "STATIC"] as const) {
  recipeTest(
    `concurrent updates of a ${serviceType} instance combine, except a cancelled one`,
    async ({ server, zk }) => {
      const discovery = new ServiceDiscovery(zk, "/services");
      const registration = await discovery.register({ name: "api", serviceType });
      await server.kill();
      await server.advance(0);
      const cancelled = assert.rejects(
        registration.update({ enabled: false }, { timeoutMs: 100 }),
        RequestTimeoutError,
      );
      const updates = [registration.update({ port: 1 }), registration.update({ sslPort: 2 })];
      await server.advanceUntil(cancelled);
      await server.restart();
      await server.advanceUntil(Promise.all(updates));
      const { enabled, port, sslPort } = registration.instance;
      assert.deepEqual([enabled, port, sslPort], [true, 1, 2]);
      assert.deepEqual(await discovery.instances("api"), [registration.instance]);
      await registration.close();
      await assert.rejects(registration.update({ port: 3 }), RecipeClosedError);
      // As in Curator, the parents are containers.
      await server.advance(180_000);
      assert.equal(server.node("/services/api"), undefined);
    },
  );
}

/** Interrupts the service until the clients have abandoned their sessions, which the restarted server still has. */
async function abandonSessions({ server, advance }: TestContext): Promise<void> {
  await server.kill();
  await advance(30_000);
  await server.restart();
}

const RENEWING = { renewSession: true, backoff: { maxMs: 100 }, onSessionEvent: () => undefined };

for (const extensions of [true, false]) {
  for (const fault of [undefined, "dropNextReply", "dropNextRequest"] as const) {
    recipeTest(
      `a registration replaces the node of its abandoned session (extensions: ${extensions}, ${fault ?? "no fault"})`,
      async (context) => {
        const { server, connect, advance } = context;
        const zk = await connect({ ...RENEWING, extensions });
        const registration = await new ServiceDiscovery(zk, "/services").register({ name: "api", id: "one" });
        await registration.update({ port: 2 });
        const api = await new ServiceDiscovery(await connect({ ...RENEWING, extensions }), "/services")
          .service("api")
          .start();
        const sizes = new Set([1]);
        api.onChange(() => sizes.add(api.instances.length));
        for (let outages = 0; outages < 2; outages++) {
          await abandonSessions(context);
          if (fault !== undefined) server[fault]("multi");
          await advance(2000);
          assert.equal(server.node("/services/api/one")?.stat.ephemeralOwner, zk.session.id);
        }
        await advance(30_000);
        assert.deepEqual([[...sizes], api.pick().port], [[1], 2]);
        await registration.close();
        await api.close();
      },
    );
  }
}

recipeTest("a registration waits for the node of another client's abandoned session", async (context) => {
  const { server, connect, advance } = context;
  const [first, second] = [await connect(), await connect(RENEWING)];
  const instance = { name: "api", id: "one" };
  await new ServiceDiscovery(first, "/services", { onError: () => undefined }).register(instance);
  const { id } = first.session;
  const registering = new ServiceDiscovery(second, "/services").register(instance);
  await advance();
  await abandonSessions(context);
  await advance(2000);
  assert.equal(server.node("/services/api/one")?.stat.ephemeralOwner, id);
  await (await server.advanceUntil(registering)).close();
});

recipeTest("a registration that may not delete its old node waits for the expiry", async (context) => {
  const { server, connect, advance } = context;
  const zk = await connect(RENEWING);
  const registration = await new ServiceDiscovery(zk, "/services").register({ name: "api", id: "one" });
  await zk.create("/services/api/keeps-the-container");
  await zk.setACL("/services/api", [worldACL("cra")]);
  await abandonSessions(context);
  await advance(30_000);
  assert.equal(server.node("/services/api/one")?.stat.ephemeralOwner, zk.session.id);
  await zk.setACL("/services/api", [worldACL("cdr")]);
  await registration.close();
});

recipeTest("with a schema, every instance has a valid payload", async ({ zk }) => {
  const payload: StandardSchema<unknown, { zone: string }> = {
    "~standard": {
      version: 1,
      vendor: "test",
      validate: (value) => (value === null ? { issues: [{ message: "required" }] } : { value: { zone: "eu" } }),
    },
  };
  const discovery = new ServiceDiscovery(zk, "/services", { payload, onError: () => undefined });
  // @ts-expect-error The payload is required.
  await assert.rejects(discovery.register({ name: "api" }), TypeError);
  const valid = await discovery.register({ name: "api", payload: { zone: "eu" } });
  // @ts-expect-error The payload cannot be removed.
  await assert.rejects(valid.update({ payload: null }), TypeError);
  const invalid = await new ServiceDiscovery(zk, "/services").register({ name: "api" });
  const zones = (await discovery.instances("api")).map((instance) => instance.payload.zone);
  assert.deepEqual(zones, ["eu"]);
  await Promise.all([valid.close(), invalid.close()]);
});

recipeTest("close waits for the old node if its replacement was not applied", async (context) => {
  const { server, advance, assertPending } = context;
  const client = new ObservedClient(1000);
  await client.connect(server, { ...RENEWING, sessionTimeoutMs: 10_000, resolveWrites: false });
  const registration = await new ServiceDiscovery(client.zk, "/services").register({ name: "api", id: "one" });
  await abandonSessions(context);
  server.dropNextRequest("multi");
  let closing: Promise<void> | undefined;
  client.zk.onSessionEvent(({ type }) => {
    if (type === "suspended") closing ??= registration.close();
  });
  await advance(2000);
  await assertPending(closing ?? assert.fail("the replacement was not sent"));
  await server.advanceUntil(closing ?? assert.fail());
  assert.equal(server.node("/services/api/one"), undefined);
});
