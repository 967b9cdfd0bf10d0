import assert from "node:assert/strict";
import { test } from "node:test";
import type { Notification } from "@vivarium/core/protocol";
import { VirtualClock } from "@vivarium/core/runtime";
import { LongSteps } from "./long-steps.ts";

const SYNC_TIMEOUT_MS = 10_000;
const BUSY = { extension: { isBusy: true } } as Notification;

// TLS delays the further announcements of a step, so the first one must suffice.
for (const [description, tls, excusedMs] of [
  ["sslQuorum", { sslQuorum: true, portUnification: false }, SYNC_TIMEOUT_MS],
  ["portUnification", { sslQuorum: false, portUnification: true }, SYNC_TIMEOUT_MS],
  ["plain connections", { sslQuorum: false, portUnification: false }, 500],
] as const) {
  test(`with ${description}, one announcement excuses a silence of ${excusedMs} ms`, () => {
    const clock = new VirtualClock();
    const steps = new LongSteps({
      clock,
      config: { tickTimeMs: 2000, fastFailover: true, ...tls },
      syncTimeoutMs: SYNC_TIMEOUT_MS,
      sendHeartbeat() {},
      notifyPeers() {},
    });
    steps.onNotification(2, BUSY);
    clock.advance(excusedMs - 1);
    assert.equal(steps.excuses(2), true);
    clock.advance(1);
    assert.equal(steps.excuses(2), false);
  });
}
