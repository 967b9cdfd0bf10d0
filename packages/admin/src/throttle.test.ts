import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { Hono } from "hono";
import { throttleRequests } from "./throttle.ts";

test("in a burst, one request starts at once, a hundred wait, and the rest are rejected", async () => {
  let startedCount = 0;
  const router = new Hono().use(throttleRequests()).get("/", (c) => c.text(String(++startedCount)));
  const responses = Array.from({ length: 105 }, () => router.request("/"));
  await responses.at(-1);
  assert.equal(startedCount, 1);
  const statuses = (await Promise.all(responses)).map(({ status }) => status);
  assert.deepEqual(statuses, [...new Array(101).fill(200), 429, 429, 429, 429]);
});

test("clients are served round-robin, and a request whose connection has closed is not run", async () => {
  const order: string[] = [];
  const router = new Hono()
    .use(throttleRequests())
    .get("/:name", (c) => c.text(String(order.push(c.req.param("name")))));
  const send = (name: string, remoteAddress: string, outgoing = new EventEmitter()) =>
    router.request(`/${name}`, {}, { incoming: { socket: { remoteAddress } }, outgoing });
  const abandoned = new EventEmitter();
  const responses = [
    ...["a1", "a2", "a3", "a4"].map((name) => send(name, "10.0.0.1")),
    send("b1", "10.0.0.2"),
    send("c1", "10.0.0.3", abandoned),
  ];
  abandoned.emit("close");
  await Promise.all(responses);
  assert.deepEqual(order, ["a1", "a2", "b1", "a3", "a4"]);
});
