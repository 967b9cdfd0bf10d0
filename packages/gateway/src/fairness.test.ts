// One client address must not be able to exhaust any of the gateway's pools.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { MemoryBudget } from "@vivarium/server/internal/memory";
import { TestServer } from "@vivarium/testkit";
import { Account } from "./accounts.ts";
import { FeedPool } from "./events/feeds.ts";
import { GatewaySessions } from "./gateway-sessions.ts";
import { HttpBufferPool } from "./http/http-buffer-pool.ts";
import type { GatewayOptions } from "./index.ts";
import { SignIns } from "./sign-ins.ts";
import { startGateway } from "./testing/gateway-fixture.ts";
import { WalkLimiter } from "./walk-limiter.ts";

const ATTACKER = "192.0.2.66";
const USER = "192.0.2.1";
const basic = (user: string) => ({ authorization: `Basic ${btoa(`${user}:pass`)}` });

async function behindProxy(t: TestContext, options: Partial<GatewayOptions>) {
  const { send } = await startGateway(t, { trustedProxies: ["127.0.0.1"], ...options });
  return (from: string, method: string, address: string, headers = {}, body?: string) =>
    send(method, address, { headers: { "x-forwarded-for": from, ...headers }, ...(body && { body }) });
}

/** True if the stream delivers a change, false if it ends first. */
async function receivesChange({ body }: Response): Promise<boolean> {
  try {
    for await (const chunk of body ?? []) if (Buffer.from(chunk).includes("dataChanged")) return true;
  } catch (error) {
    assert.match(String(error), /terminated/);
  }
  return false;
}

for (const user of [USER, ATTACKER]) {
  test(`a flood of fake logins with open streams does not lock out a user at ${user}`, async (t) => {
    const send = await behindProxy(t, { maxIdentities: 4 });
    const earlier = await send(user, "GET", "/v1/events/", basic("anna"));
    const flood: Response[] = [];
    for (let nth = 0; nth < 8; nth++) flood.push(await send(ATTACKER, "GET", "/v1/events/", basic(`fake${nth}`)));
    assert.equal((await send(user, "PUT", "/v1/nodes/", basic("ben"), "x")).status, 204);
    assert.equal(await receivesChange(earlier), true);
    assert.equal((await Promise.all(flood.map(receivesChange))).filter(Boolean).length, 2);
  });

  test(`a flood of sign-ins evicts no user at ${user}`, async (t) => {
    const send = await behindProxy(t, { maxIdentities: 1 });
    const signIn = async (from: string, name: string) => {
      const { headers } = await send(from, "POST", "/v1/sign-in", {}, JSON.stringify({ user: name, password: "" }));
      return { cookie: headers.get("set-cookie")?.split(";")[0] ?? "" };
    };
    const earlier = await signIn(user, "anna");
    for (let nth = 0; nth < 25; nth++) await signIn(ATTACKER, `fake${nth}`);
    const later = await signIn(user, "ben");
    const nameOf = async (cookie: object) =>
      ((await (await send(user, "GET", "/v1/sign-in", cookie)).json()) as { user: string }).user;
    assert.deepEqual([await nameOf(earlier), await nameOf(later)], ["anna", "ben"]);
  });
}

test("a sign-in that is in use can be evicted by another address, but by its own address only after a long idle time", () => {
  let nowMs = 0;
  const signIns = new SignIns(3, () => nowMs, new MemoryBudget());
  const open = (client: string) => signIns.open(client, { user: client, authorization: "" }, false);
  for (let nth = 0; nth < 3; nth++) signIns.find(open(ATTACKER));
  assert.throws(() => open(ATTACKER), { status: 503 });
  const cookie = open(USER);
  nowMs += 16 * 60_000;
  for (let nth = 0; nth < 5; nth++) open(ATTACKER);
  assert.equal(signIns.find(cookie)?.user, USER);
});

test("when the stream limit is reached, the address with the most streams loses one", async (t) => {
  const send = await behindProxy(t, { maxStreams: 3 });
  const streams: Response[] = [];
  for (const from of [ATTACKER, ATTACKER, ATTACKER, USER]) streams.push(await send(from, "GET", "/v1/events/"));
  assert.equal((await send(ATTACKER, "GET", "/v1/events/")).status, 503);
  await send(USER, "PUT", "/v1/nodes/", {}, "x");
  assert.deepEqual(await Promise.all(streams.map(receivesChange)), [true, true, false, true]);
});

test("one address may open at most half of the sessions", async (t) => {
  const send = await behindProxy(t, { maxSessions: 4 });
  const statuses: number[] = [];
  for (const from of [ATTACKER, ATTACKER, ATTACKER, USER]) {
    statuses.push((await send(from, "POST", "/v1/sessions", {}, "{}")).status);
  }
  assert.deepEqual(statuses, [201, 201, 503, 201]);
});

test("an unused session can be evicted, and a used one cannot", async (t) => {
  const server = await TestServer.start({ time: "virtual" });
  t.after(() => server.stop());
  const feedPool = new FeedPool({ maxStreams: 1, maxEventBufferBytes: 1, budget: new MemoryBudget() });
  const sessions = new GatewaySessions({ maxSessions: 2, maxSessionsPerClient: 2 });
  const open = async (client: string) => {
    const account = new Account(await server.connect(), feedPool);
    return (await server.advanceUntil(sessions.open(client, () => account, 60_000))).id;
  };
  const [used, unused] = [await open(ATTACKER), await open(ATTACKER)];
  sessions.use(used);
  await assert.rejects(open(USER), { status: 503 });
  await server.advance(11_000);
  await open(USER);
  assert.deepEqual([sessions.find(used)?.id, sessions.find(unused)?.id], [used, undefined]);
});

test("when the buffer pool is full, the largest request of the address with the most bytes is aborted", () => {
  const pool = new HttpBufferPool(100_000, new MemoryBudget());
  const aborted: string[] = [];
  const grow = (client: string, name: string, bytes: number) =>
    pool.lease(client, () => aborted.push(name)).grow(bytes);
  const granted = [grow(ATTACKER, "a", 30_000), grow(ATTACKER, "b", 60_000), grow(ATTACKER, "c", 30_000)];
  assert.deepEqual([granted, grow(USER, "d", 30_000), aborted], [[true, true, false], true, ["b"]]);
});

test("one address runs at most half of the concurrent subtree operations, and waiting addresses are served round-robin", async () => {
  const started: string[] = [];
  const finishers: (() => void)[] = [];
  const startAll = async (limit: number, clients: readonly string[]) => {
    const walks = new WalkLimiter(limit);
    for (const client of clients) {
      void walks.run({ client, onFinished: () => {} }, () => {
        started.push(client);
        return new Promise<void>((resolve) => finishers.push(resolve));
      });
    }
    await new Promise(setImmediate);
  };
  await startAll(4, ["a", "a", "a", "b", "b", "c"]);
  assert.deepEqual(started.splice(0), ["a", "a", "b", "b"]);
  await startAll(1, ["a", "a", "a", "b"]);
  finishers.at(-1)?.();
  await new Promise(setImmediate);
  assert.deepEqual(started, ["a", "b"]);
});
