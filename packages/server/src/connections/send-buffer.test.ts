import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connection } from "@vivarium/core/runtime";
import { ConnectionStats } from "../metrics/connection-stats.ts";
import { ServerStats } from "../metrics/server-stats.ts";
import { SendBuffer } from "./send-buffer.ts";

test("a buffer is reused when its socket sends it later without a drain event", () => {
  const buffers = new Set<ArrayBufferLike>();
  const socket = {
    bufferedBytes: 0,
    write(bytes: Uint8Array): boolean {
      buffers.add(bytes.buffer);
      socket.bufferedBytes = bytes.length;
      return true;
    },
  };
  const host = { needsFlush: () => undefined, stats: new ServerStats() };
  const stats = new ConnectionStats({ nowMs: 0, wallMs: 0 });
  const sendBuffer = new SendBuffer({ socket: socket as unknown as Connection, host, stats, memory: { update() {} } });
  for (let turn = 0; turn < 100; turn++) {
    sendBuffer.send(new Uint8Array(100_000));
    sendBuffer.flush();
    socket.bufferedBytes = 0;
  }
  assert.ok(buffers.size < 10, `${buffers.size} buffers for 100 turns`);
});
