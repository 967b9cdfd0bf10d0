// Connections share a pool of output buffers. A buffer is reused only after its socket has finished with it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { FakeConnection } from "@vivarium/test-support";
import { MemoryBudget } from "../memory/index.ts";
import { ServerStats } from "../metrics/server-stats.ts";
import { ClientConnection, type ConnectionHost } from "./client-connection.ts";
import { UnsentOutput } from "./unsent-output.ts";

const SIZE = 300_000;

function setup() {
  const written: Uint8Array[] = [];
  /** A copy of each write, made at the time of the write. */
  const taken: Uint8Array[] = [];
  const socket = new FakeConnection({
    write(bytes) {
      written.push(bytes);
      taken.push(Uint8Array.from(bytes));
      return true;
    },
  });
  const clock = new VirtualClock();
  const memoryBudget = new MemoryBudget();
  const host: ConnectionHost = {
    mayReceiveEvent: () => true,
    needsFlush: () => {},
    closing: () => {},
    recountWatchesLater: () => {},
    memoryBudget,
    unsentOutput: new UnsentOutput(memoryBudget),
    clock,
    watchBytesOf: () => 0,
    stats: new ServerStats(),
  };
  const connection = new ClientConnection({
    id: 1,
    socket,
    host,
    maxFrameBytes: 1000,
    nowMs: 0,
    wallMs: 0,
  });
  const send = (content: number): Uint8Array => {
    connection.sendBuffer.append(new Uint8Array(SIZE).fill(content));
    connection.sendBuffer.flush();
    return written.at(-1) as Uint8Array;
  };
  return { socket, connection, send, taken, clock, budget: host.memoryBudget };
}

test("a buffer that a socket has sent is reused by any connection", () => {
  const [sender, other] = [setup(), setup()];
  const first = sender.send(1);
  assert.deepEqual(sender.taken.at(-1), new Uint8Array(SIZE).fill(1));
  const second = other.send(2);
  assert.equal(second.buffer, first.buffer);
});

test("a buffer is not overwritten until its socket has sent it", () => {
  const [slow, other] = [setup(), setup()];
  slow.socket.bufferedBytes = SIZE;
  const unsentBuffers = [slow.send(1), slow.send(2)];
  for (let content = 3; content < 9; content++) other.send(content);
  assert.deepEqual(
    unsentBuffers,
    [1, 2].map((content) => new Uint8Array(SIZE).fill(content)),
  );
  slow.socket.bufferedBytes = 0;
  slow.connection.sendBuffer.releaseSent();
  const next = other.send(9);
  assert.ok(unsentBuffers.some(({ buffer }) => buffer === next.buffer));
});

for (const isOutputInTransit of [false, true]) {
  test(`a client ${isOutputInTransit ? "is not" : "is"} stalled by old output with isOutputInTransit=${isOutputInTransit}`, async () => {
    const { socket, connection, send, clock } = setup();
    Object.assign(socket, { bufferedBytes: SIZE, isOutputInTransit });
    send(1);
    await clock.run(60_000);
    assert.equal(connection.memory.isProgressing(), isOutputInTransit);
  });
}

test("the memory that a socket holds, such as ciphertext, is charged to its client", () => {
  const { socket, connection, budget } = setup();
  connection.memory.update();
  const earlierBytes = budget.usedBytes;
  Object.assign(socket, { heldBytes: SIZE });
  connection.memory.update();
  assert.equal(budget.usedBytes - earlierBytes, SIZE);
});

for (const [bytesPerCheck, expected] of [
  [0, true],
  [1, false],
] as const) {
  test(`a client whose socket sends ${bytesPerCheck} bytes of a reply per second has ${expected ? "" : "not "}stopped reading`, () => {
    const { socket, connection, send } = setup();
    Object.assign(socket, { bufferedBytes: SIZE });
    send(1);
    const checks = Array.from({ length: 6 }, (_, second) => {
      Object.assign(socket, { sentBytes: second * bytesPerCheck });
      return connection.memory.hasStoppedReading(1000);
    });
    assert.deepEqual(checks, [false, false, false, false, false, expected]);
  });
}
