// Connections share a pool of output buffers. A buffer is reused only after its socket has finished with it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Connection, MemoryBudget, VirtualClock } from "@vivarium/core/runtime";
import { ServerStats } from "../metrics/server-stats.ts";
import { ClientConnection, type ConnectionHost } from "./client-connection.ts";

const SIZE = 300_000;

function setup() {
  const socket = {
    remoteAddress: "10.0.0.9",
    bufferedBytes: 0,
    written: [] as Uint8Array[],
    /** A copy of the last write, made at the time of the write. */
    taken: new Uint8Array(0),
    write(bytes: Uint8Array) {
      socket.written.push(bytes);
      socket.taken = Uint8Array.from(bytes);
      return true;
    },
  };
  const host: ConnectionHost = {
    mayReceiveEvent: () => true,
    needsFlush: () => {},
    closing: () => {},
    memoryBudget: new MemoryBudget(),
    clock: new VirtualClock(),
    watchBytesOf: () => 0,
    stats: new ServerStats(),
  };
  const connection = new ClientConnection({
    id: 1,
    socket: socket as unknown as Connection,
    host,
    maxFrameBytes: 1000,
    nowMs: 0,
    wallMs: 0,
  });
  const send = (content: number): Uint8Array => {
    connection.sendBuffer.append(new Uint8Array(SIZE).fill(content));
    connection.sendBuffer.flush();
    return socket.written.at(-1) as Uint8Array;
  };
  return { socket, connection, send };
}

test("a buffer that a socket has sent is reused by any connection", () => {
  const [sender, other] = [setup(), setup()];
  const first = sender.send(1);
  assert.deepEqual(sender.socket.taken, new Uint8Array(SIZE).fill(1));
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
