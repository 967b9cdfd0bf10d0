import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { silentLogger, VirtualClock } from "@vivarium/core/runtime";
import { FakeConnection } from "@vivarium/test-support";
import { openHandshakes } from "./open-handshakes.ts";
import { clientSettings, configOf } from "./testing/secure-port.ts";

const STEP_MS = 100;
/** The server answers this handshake record with an alert. */
const INVALID_HELLO = Buffer.from([0x16, 3, 3, 0, 4, 1, 0, 0, 0]);
const noop = (): void => {};

test("after a handshake has taken much CPU time, the next one waits while the event loop continues", async (t) => {
  const config = configOf(clientSettings);
  const { secureClients, close } = await openHandshakes({ config, clock: new VirtualClock(), logger: silentLogger });
  t.after(close);
  const now = performance.now.bind(performance);
  let frozenMs: number | undefined;
  let started = 0;
  t.mock.method(performance, "now", () => frozenMs ?? now());
  t.mock.method(process, "cpuUsage", () => ({ user: started * STEP_MS * 1000, system: 0 }));

  for (let count = 0; count < 2; count++) {
    const socket = new Socket();
    t.after(() => socket.destroy());
    socket.write = () => {
      if (++started === 1) frozenMs = now() + STEP_MS;
      return true;
    };
    const connection = new FakeConnection({ startTls: ({ wrap }) => void wrap(socket, noop, noop) });
    secureClients.accept(connection, noop);
    connection.onData(INVALID_HELLO);
  }
  while (started === 0) await nextTurn();
  for (let turn = 0; turn < 20; turn++) await nextTurn();
  assert.equal(started, 1);
  frozenMs = undefined;
  while (started < 2) await nextTurn();
});

for (const [waitMs, expected] of [
  [900, ["oldest", "middle", "newest"]],
  [1100, ["newest", "middle", "oldest"]],
] as const) {
  test(`of ClientHellos that have waited for ${waitMs} ms, the ${expected[0]} is answered first`, async (t) => {
    const config = configOf(clientSettings);
    const { secureClients, close } = await openHandshakes({ config, clock: new VirtualClock(), logger: silentLogger });
    t.after(close);
    // This is after any rest that an earlier test has started.
    let nowMs = performance.now() + 1000;
    t.mock.method(performance, "now", () => nowMs);
    const answered: string[] = [];
    for (const name of ["oldest", "middle", "newest"]) {
      const socket = new Socket();
      t.after(() => socket.destroy());
      socket.write = () => answered.push(name) > 0;
      const connection = new FakeConnection({ startTls: ({ wrap }) => void wrap(socket, noop, noop) });
      secureClients.accept(connection, noop);
      connection.onData(INVALID_HELLO);
    }
    nowMs += waitMs;
    while (answered.length < 3) await nextTurn();
    assert.deepEqual(answered, expected);
  });
}
