import assert from "node:assert/strict";
import { test } from "node:test";
import { errorOf, type GatewayFixture, startGateway } from "./testing/gateway-fixture.ts";

async function sessionOf({ send }: GatewayFixture): Promise<{ "zookeeper-session": string }> {
  const { id } = (await (await send("POST", "/v1/sessions", { body: "{}" })).json()) as { id: string };
  return { "zookeeper-session": id };
}

interface Report {
  readonly locks: { path: string; holders: object[]; waiting: object[] }[];
  readonly deadlocks: { waitsFor: string }[][];
}

test("a released lock passes to the next session with a higher fencing token", async (t) => {
  const fixture = await startGateway(t);
  const [sessionA, sessionB] = [await sessionOf(fixture), await sessionOf(fixture)];
  const first = (await (await fixture.send("POST", "/v1/locks/jobs/a", { headers: sessionA })).json()) as {
    token: number;
  };
  assert.deepEqual(await errorOf(await fixture.send("POST", "/v1/locks/jobs/a", { headers: sessionB })), {
    status: 409,
    code: "LOCKED",
    type: "application/problem+json",
  });
  const waiting = fixture.send("POST", "/v1/locks/jobs/a?wait=30", { headers: sessionB });
  assert.equal((await fixture.send("DELETE", "/v1/locks/jobs/a", { headers: sessionA })).status, 204);
  const second = (await (await waiting).json()) as { token: number };
  assert.ok(second.token > first.token);
  assert.equal((await fixture.send("DELETE", "/v1/locks/jobs/a", { headers: sessionA })).status, 409);
  assert.equal((await fixture.send("POST", "/v1/locks/jobs/a")).status, 400);
  assert.equal((await fixture.send("POST", "/v1/locks/jobs//a", { headers: sessionA })).status, 400);
});

test("a deadlock is detected, and a queue is not reported as a lock", async (t) => {
  const fixture = await startGateway(t);
  const [sessionA, sessionB] = [await sessionOf(fixture), await sessionOf(fixture)];
  await fixture.send("POST", "/v1/nodes/queue?prefix=item-&parents=true", { body: "" });
  await fixture.send("POST", "/v1/locks/a", { headers: sessionA });
  await fixture.send("POST", "/v1/locks/b", { headers: sessionB });
  const waits = [
    fixture.send("POST", "/v1/locks/b?wait=30", { headers: sessionA }),
    fixture.send("POST", "/v1/locks/a?wait=30", { headers: sessionB }),
  ];
  let report: Report;
  do report = (await (await fixture.send("GET", "/v1/locks/?recursive=true")).json()) as Report;
  while (report.deadlocks.length === 0);
  assert.deepEqual(
    report.locks.map(({ path, holders, waiting }) => [path, holders.length, waiting.length]),
    [
      ["/a", 1, 1],
      ["/b", 1, 1],
    ],
  );
  assert.deepEqual(report.deadlocks[0]?.map(({ waitsFor }) => waitsFor).toSorted(), ["/a", "/b"]);
  await fixture.send("DELETE", "/v1/locks/a", { headers: sessionA });
  assert.equal((await waits[1])?.status, 200);
  await fixture.send("DELETE", "/v1/locks/b", { headers: sessionB });
  assert.equal((await waits[0])?.status, 200);
});

test("a waiter that disconnects leaves the queue, and one whose session closes gets 410", async (t) => {
  const fixture = await startGateway(t);
  const [sessionA, sessionB] = [await sessionOf(fixture), await sessionOf(fixture)];
  const untilWaiting = async (count: number) => {
    while (((await (await fixture.send("GET", "/v1/locks/a")).json()) as Report).locks[0]?.waiting.length !== count);
  };
  await fixture.send("POST", "/v1/locks/a", { headers: sessionA });
  const stop = new AbortController();
  const abortedRequest = assert.rejects(
    fixture.send("POST", "/v1/locks/a?wait=300", { headers: sessionB, signal: stop.signal }),
  );
  await untilWaiting(1);
  stop.abort();
  await Promise.all([abortedRequest, untilWaiting(0)]);
  const waiting = fixture.send("POST", "/v1/locks/a?wait=300", { headers: sessionB });
  await untilWaiting(1);
  await fixture.send("DELETE", `/v1/sessions/${sessionB["zookeeper-session"]}`);
  assert.deepEqual([(await waiting).status, fixture.loggedErrors()], [410, []]);
});

test("a lock stays with its session when the server restarts", async (t) => {
  const fixture = await startGateway(t);
  const headers = await sessionOf(fixture);
  const acquire = async () => (await fixture.send("POST", "/v1/locks/a", { headers })).json();
  const acquiredLock = await acquire();
  await fixture.server.kill();
  await fixture.server.restart();
  await fixture.advanceDuring(1000, fixture.send("GET", "/v1/nodes/", { headers }));
  assert.deepEqual(await acquire(), acquiredLock);
});

test("heartbeats report a lock that was lost behind a silent server, until it is released", async (t) => {
  const fixture = await startGateway(t);
  const headers = await sessionOf(fixture);
  const heartbeat = () => fixture.send("PUT", `/v1/sessions/${headers["zookeeper-session"]}`);
  await fixture.send("POST", "/v1/locks/a", { headers });
  assert.equal((await heartbeat()).status, 204);
  fixture.server.pause();
  await fixture.server.advance(15_500);
  const response = await heartbeat();
  fixture.server.resume();
  assert.deepEqual(await errorOf(response), { status: 409, code: "LOST", type: "application/problem+json" });
  await fixture.send("DELETE", "/v1/locks/a", { headers });
  assert.equal((await heartbeat()).status, 204);
});

test("lock requests time out while ZooKeeper does not respond", async (t) => {
  const fixture = await startGateway(t, { client: { requestTimeoutMs: 200 } });
  const headers = await sessionOf(fixture);
  fixture.server.pause();
  const responses = [
    await fixture.advanceDuring(200, fixture.send("GET", "/v1/locks/a", { headers })),
    await fixture.advanceDuring(200, fixture.send("POST", "/v1/locks/a", { headers })),
  ];
  fixture.server.resume();
  assert.deepEqual(
    responses.map(({ status }) => status),
    [504, 504],
  );
});

for (const { state, delayMs, expected } of [
  { state: "free", delayMs: 300, expected: 504 },
  { state: "free", delayMs: 1200, expected: 504 },
  { state: "held", delayMs: 30, expected: 409 },
  { state: "held", delayMs: 1200, expected: 409 },
]) {
  test(`a wait for a ${state} lock that times out with a delay of ${delayMs} ms gets ${expected}`, async (t) => {
    const fixture = await startGateway(t);
    if (state === "held") await fixture.send("POST", "/v1/locks/team/a", { headers: await sessionOf(fixture) });
    const headers = await sessionOf(fixture);
    fixture.server.delay(delayMs);
    const response = await fixture.advanceDuring(10_000, fixture.send("POST", "/v1/locks/team/a?wait=1", { headers }));
    fixture.server.delay(0);
    await fixture.server.advance(delayMs);
    assert.equal(response.status, expected);
  });
}

for (const { wait, delayMs } of [
  { wait: 0, delayMs: 0 },
  { wait: 1, delayMs: 0 },
  // The first attempt takes two round trips, so the time runs out during the second attempt.
  { wait: 1, delayMs: 200 },
]) {
  test(`a lock at a hard quota reports the quota with wait=${wait} and a delay of ${delayMs} ms`, async (t) => {
    const fixture = await startGateway(t, {}, { settings: { enforceQuota: true } });
    const zk = await fixture.server.connect();
    await zk.create("/team");
    await zk.create("/zookeeper/quota/team/zookeeper_limits", "count=-1,bytes=-1,countHardLimit=1", {
      makeParents: true,
    });
    await zk.create("/zookeeper/quota/team/zookeeper_stats", "count=1,bytes=0");
    const headers = await sessionOf(fixture);
    fixture.server.delay(delayMs);
    const pending = fixture.send("POST", `/v1/locks/team/a?wait=${wait}`, { headers });
    const response = await fixture.advanceDuring(5000, pending);
    fixture.server.delay(0);
    await fixture.server.advance(delayMs);
    assert.deepEqual(await errorOf(response), { status: 507, code: "QUOTAEXCEEDED", type: "application/problem+json" });
  });
}
