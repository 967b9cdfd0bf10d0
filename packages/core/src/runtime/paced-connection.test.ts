import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeConnection } from "@vivarium/test-support";
import { InputQueue } from "./input-queue.ts";
import { PacedConnection } from "./paced-connection.ts";
import { VirtualClock } from "./virtual-clock.ts";

/** A port that has no time left for new input, so that all of it waits in the queue. */
function busyPort() {
  const clock = new VirtualClock();
  let spentMs = 0;
  const queue = new InputQueue({
    monotonicMs: () => clock.monotonicMs() + spentMs,
    defer: (callback) => clock.defer(callback),
    setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
  });
  queue.runNow(() => (spentMs += 1000));
  /** The remote address of each delivered chunk. */
  const delivered: string[] = [];
  const accept = (remoteAddress: string): FakeConnection => {
    const socket = new FakeConnection({ remoteAddress });
    new PacedConnection(socket, { queue, maxChunkBytes: 1000 }).onData = () => delivered.push(remoteAddress);
    return socket;
  };
  return { clock, delivered, accept };
}

test("a socket is paused while much of its input waits", async () => {
  const { clock, delivered, accept } = busyPort();
  const socket = accept("10.0.0.1");
  socket.onData(new Uint8Array(64_000));
  assert.deepEqual([socket.isPaused, delivered.length], [true, 0]);
  await clock.run(0);
  assert.deepEqual([socket.isPaused, delivered.length], [false, 64]);
});

test("a client does not wait behind all the connections of another address", async () => {
  const { clock, delivered, accept } = busyPort();
  for (const address of [...Array(10).fill("10.0.0.1"), "10.0.0.2"]) accept(address).onData(new Uint8Array(1));
  await clock.run(0);
  assert.equal(delivered.indexOf("10.0.0.2"), 1);
});
