import assert from "node:assert/strict";
import { test } from "node:test";
import { VirtualClock } from "@vivarium/core/runtime";
import { HandshakeQueue } from "./handshake-queue.ts";

/** A clock that advances only by `spentMs`. */
class ManualClock extends VirtualClock {
  spentMs = 0;

  override monotonicMs(): number {
    return super.monotonicMs() + this.spentMs;
  }
}

test("queued handshakes run in order, a few per event-loop turn, with other work in between", async () => {
  const clock = new ManualClock();
  const queue = new HandshakeQueue(clock);
  const log: string[] = [];
  for (let i = 0; i < 10; i++) {
    queue.push(() => {
      // As with a new TLS socket, the work is done in the next tick.
      process.nextTick(() => (clock.spentMs += 1.5));
      log.push(`${i}`);
    });
  }
  clock.defer(() => log.push("other"));
  await clock.run(0);
  assert.equal(log.join(" "), "0 1 2 other 3 4 5 6 7 8 9");
});
