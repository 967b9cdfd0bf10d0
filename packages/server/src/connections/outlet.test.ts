import assert from "node:assert/strict";
import { test } from "node:test";
import type { Connection } from "@vivarium/core/runtime";
import { ConnectionFigures } from "../metrics/connection-figures.ts";
import { ServerStats } from "../metrics/server-stats.ts";
import { Outlet } from "./outlet.ts";

test("a buffer is reused when its socket sends it later without a drain event", () => {
  const memories = new Set<ArrayBufferLike>();
  const socket = {
    bufferedBytes: 0,
    write(bytes: Uint8Array): boolean {
      memories.add(bytes.buffer);
      socket.bufferedBytes = bytes.length;
      return true;
    },
  };
  const host = { needsFlush: () => undefined, stats: new ServerStats() };
  const figures = new ConnectionFigures({ nowMs: 0, wallMs: 0 });
  const outlet = new Outlet({ socket: socket as unknown as Connection, host, figures, memory: { update() {} } });
  for (let turn = 0; turn < 100; turn++) {
    outlet.send(new Uint8Array(100_000));
    outlet.flush();
    socket.bufferedBytes = 0;
  }
  assert.ok(memories.size < 10, `${memories.size} buffers for 100 turns`);
});
