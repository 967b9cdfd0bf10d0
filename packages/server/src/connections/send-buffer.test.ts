import assert from "node:assert/strict";
import { test } from "node:test";
import { FakeConnection } from "@vivarium/test-support";
import { ConnectionStats } from "../metrics/connection-stats.ts";
import { ServerStats } from "../metrics/server-stats.ts";
import { SendBuffer } from "./send-buffer.ts";

test("a buffer is reused when its socket sends it later without a drain event", () => {
  const buffers = new Set<ArrayBufferLike>();
  const socket = new FakeConnection({
    write(bytes: Uint8Array): boolean {
      buffers.add(bytes.buffer);
      socket.bufferedBytes = bytes.length;
      return true;
    },
  });
  const host = { needsFlush: () => undefined, stats: new ServerStats() };
  const stats = new ConnectionStats({ nowMs: 0, wallMs: 0 });
  const sendBuffer = new SendBuffer({ socket, host, stats, memory: { update() {} } });
  for (let turn = 0; turn < 100; turn++) {
    sendBuffer.send(new Uint8Array(100_000));
    sendBuffer.flush();
    socket.bufferedBytes = 0;
  }
  assert.ok(buffers.size < 10, `${buffers.size} buffers for 100 turns`);
});

test("a socket that keeps sending but never drains holds only its unsent buffers, and those stay intact", () => {
  const unsent: Uint8Array[] = [];
  const socket = new FakeConnection({
    write(bytes: Uint8Array): boolean {
      unsent.push(bytes);
      socket.bufferedBytes += bytes.length;
      return false;
    },
  });
  const host = { needsFlush: () => undefined, stats: new ServerStats() };
  const stats = new ConnectionStats({ nowMs: 0, wallMs: 0 });
  const sendBuffer = new SendBuffer({ socket, host, stats, memory: { update() {} } });
  for (let turn = 0; turn < 100; turn++) {
    sendBuffer.send(new Uint8Array(100_000).fill(turn));
    sendBuffer.flush();
    if (turn < 2) continue;
    assert.deepEqual(unsent.shift(), new Uint8Array(100_000).fill(turn - 2));
    socket.bufferedBytes -= 100_000;
  }
  assert.ok(sendBuffer.socketBytes < 500_000, `${sendBuffer.socketBytes} bytes are held for three writes`);
});

for (const size of [3000, 5000, 30_000, 100_000]) {
  test(`an idle connection keeps at most 4 KiB after a reply of ${size} bytes`, () => {
    const socket = new FakeConnection({ write: () => true });
    const host = { needsFlush: () => undefined, stats: new ServerStats() };
    const stats = new ConnectionStats({ nowMs: 0, wallMs: 0 });
    const sendBuffer = new SendBuffer({ socket, host, stats, memory: { update() {} } });
    for (const length of [size, 200]) {
      sendBuffer.send(new Uint8Array(length));
      sendBuffer.flush();
      const keptBytes = sendBuffer.out.bytes.length + sendBuffer.socketBytes;
      assert.ok(keptBytes <= 4096, `it keeps ${keptBytes} bytes`);
    }
  });
}

test("a connection that keeps reading reuses its buffer, until it only pings", () => {
  const socket = new FakeConnection({ write: () => true });
  const host = { needsFlush: () => undefined, stats: new ServerStats() };
  const stats = new ConnectionStats({ nowMs: 0, wallMs: 0 });
  const sendBuffer = new SendBuffer({ socket, host, stats, memory: { update() {} } });
  for (let count = 0; count < 100; count++) {
    sendBuffer.send(new Uint8Array(count % 2 === 0 ? 30_000 : 200));
    sendBuffer.flush();
  }
  assert.ok(sendBuffer.out.bytes.length >= 30_000);
  sendBuffer.reply({ xid: -2, zxid: 0, err: 0 });
  sendBuffer.flush();
  assert.ok(sendBuffer.out.bytes.length <= 4096);
});

test("a connection that was busy and then only polls small replies keeps at most 4 KiB, although it never pings", () => {
  const socket = new FakeConnection({ write: () => true });
  const host = { needsFlush: () => undefined, stats: new ServerStats() };
  const stats = new ConnectionStats({ nowMs: 0, wallMs: 0 });
  const sendBuffer = new SendBuffer({ socket, host, stats, memory: { update() {} } });
  // A single large reply after the polls does not make it busy again.
  for (const lengths of [Array(20).fill(30_000).concat(Array(20).fill(200)), [30_000]]) {
    for (const length of lengths) {
      sendBuffer.send(new Uint8Array(length));
      sendBuffer.flush();
    }
    assert.ok(sendBuffer.out.bytes.length <= 4096, `it keeps ${sendBuffer.out.bytes.length} bytes`);
  }
});
