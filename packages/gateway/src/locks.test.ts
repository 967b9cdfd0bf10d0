import assert from "node:assert/strict";
import { test } from "node:test";
import { type Bed, errorOf, openBed } from "./testing/bed.ts";

async function sessionOf({ send }: Bed): Promise<{ "zookeeper-session": string }> {
  const { id } = (await (await send("POST", "/v1/sessions", { body: "{}" })).json()) as { id: string };
  return { "zookeeper-session": id };
}

interface Report {
  readonly locks: { path: string; holders: object[]; waiting: object[] }[];
  readonly deadlocks: { waitsFor: string }[][];
}

test("a released lock passes to the next session with a higher fencing token", async (t) => {
  const bed = await openBed(t);
  const [one, two] = [await sessionOf(bed), await sessionOf(bed)];
  const first = (await (await bed.send("POST", "/v1/locks/jobs/a", { headers: one })).json()) as { token: number };
  assert.deepEqual(await errorOf(await bed.send("POST", "/v1/locks/jobs/a", { headers: two })), {
    status: 409,
    code: "LOCKED",
    type: "application/problem+json",
  });
  const waiting = bed.send("POST", "/v1/locks/jobs/a?wait=30", { headers: two });
  assert.equal((await bed.send("DELETE", "/v1/locks/jobs/a", { headers: one })).status, 204);
  const second = (await (await waiting).json()) as { token: number };
  assert.ok(second.token > first.token);
  assert.equal((await bed.send("DELETE", "/v1/locks/jobs/a", { headers: one })).status, 409);
  assert.equal((await bed.send("POST", "/v1/locks/jobs/a")).status, 400);
});

test("a deadlock is detected, and a queue is not reported as a lock", async (t) => {
  const bed = await openBed(t);
  const [one, two] = [await sessionOf(bed), await sessionOf(bed)];
  await bed.send("POST", "/v1/nodes/queue?prefix=item-&parents=true", { body: "" });
  await bed.send("POST", "/v1/locks/a", { headers: one });
  await bed.send("POST", "/v1/locks/b", { headers: two });
  const waits = [
    bed.send("POST", "/v1/locks/b?wait=30", { headers: one }),
    bed.send("POST", "/v1/locks/a?wait=30", { headers: two }),
  ];
  let report: Report;
  do report = (await (await bed.send("GET", "/v1/locks/?recursive=true")).json()) as Report;
  while (report.deadlocks.length === 0);
  assert.deepEqual(
    report.locks.map(({ path, holders, waiting }) => [path, holders.length, waiting.length]),
    [
      ["/a", 1, 1],
      ["/b", 1, 1],
    ],
  );
  assert.deepEqual(report.deadlocks[0]?.map(({ waitsFor }) => waitsFor).toSorted(), ["/a", "/b"]);
  await bed.send("DELETE", "/v1/locks/a", { headers: one });
  assert.equal((await waits[1])?.status, 200);
  await bed.send("DELETE", "/v1/locks/b", { headers: two });
  assert.equal((await waits[0])?.status, 200);
});

test("a waiter that disconnects leaves the queue, and one whose session closes gets 410", async (t) => {
  const bed = await openBed(t);
  const [one, two] = [await sessionOf(bed), await sessionOf(bed)];
  const untilWaiting = async (count: number) => {
    while (((await (await bed.send("GET", "/v1/locks/a")).json()) as Report).locks[0]?.waiting.length !== count);
  };
  await bed.send("POST", "/v1/locks/a", { headers: one });
  const stop = new AbortController();
  const left = assert.rejects(bed.send("POST", "/v1/locks/a?wait=300", { headers: two, signal: stop.signal }));
  await untilWaiting(1);
  stop.abort();
  await Promise.all([left, untilWaiting(0)]);
  const waiting = bed.send("POST", "/v1/locks/a?wait=300", { headers: two });
  await untilWaiting(1);
  await bed.send("DELETE", `/v1/sessions/${two["zookeeper-session"]}`);
  assert.deepEqual([(await waiting).status, bed.loggedErrors()], [410, []]);
});

test("a lock stays with its session when the server restarts", async (t) => {
  const bed = await openBed(t);
  const headers = await sessionOf(bed);
  const take = async () => (await bed.send("POST", "/v1/locks/a", { headers })).json();
  const held = await take();
  await bed.server.kill();
  await bed.server.restart();
  await bed.send("GET", "/v1/nodes/", { headers });
  assert.deepEqual(await take(), held);
});
