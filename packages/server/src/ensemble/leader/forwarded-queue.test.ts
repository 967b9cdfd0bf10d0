import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorumPacketType, quorumPacket } from "@vivarium/core/protocol";
import { KillableClock, TurnClock, VirtualClock } from "@vivarium/core/runtime";
import { ServerStats } from "../../metrics/index.ts";
import { OPEN_GATE } from "../../requests/index.ts";
import { Scheduler } from "../../scheduler/index.ts";
import { ForwardedQueue } from "./forwarded-queue.ts";

const REQUEST_BYTES = 20_000;

/**
 * Pushes five requests, alternating between links 1 and 2, from one borrowed buffer. Each request uses up a turn.
 */
function burst(limitBytes = Number.POSITIVE_INFINITY) {
  const time = new VirtualClock();
  const clock = new KillableClock(time);
  clock.advancePerReadMs = 100;
  const turn = new TurnClock(clock);
  const handled: unknown[] = [];
  const closed = new Set<number>();
  const stats = new ServerStats();
  const queue = new ForwardedQueue({
    clock,
    stats,
    turn,
    scheduler: new Scheduler(clock),
    writeGate: OPEN_GATE,
    limitBytes,
    handle: (forwarded) => handled.push(forwarded.type === "request" && forwarded.packet.data?.[0]),
    isConnected: ({ link }) => !closed.has(link),
    endOfTurn: () => turn.endTurn(),
  });
  const borrowed = new Uint8Array(REQUEST_BYTES);
  for (let number = 1; number <= 5; number++) {
    const packet = quorumPacket(QuorumPacketType.REQUEST, -1, borrowed.fill(number));
    queue.push({ type: "request", link: 2 - (number % 2), serverId: 1, packet });
  }
  return { time, queue, handled, closed, stats };
}

type Burst = ReturnType<typeof burst>;

const cases: readonly {
  title: string;
  limitBytes?: number;
  act?(fixture: Burst): void;
  now: number[];
  later: number[];
}[] = [
  { title: "requests that exceed the time budget are handled later, in order", now: [1], later: [1, 2, 3, 4, 5] },
  {
    title: "requests are handled immediately once the queue exceeds its byte limit",
    limitBytes: 2.5 * REQUEST_BYTES,
    now: [1, 2, 3],
    later: [1, 2, 3, 4, 5],
  },
  {
    title: "the waiting requests of a closed link are dropped",
    act: ({ closed }) => closed.add(1),
    now: [1],
    later: [1, 2, 4],
  },
  { title: "no request is handled after the term has ended", act: ({ queue }) => queue.stop(), now: [1], later: [1] },
];

for (const { title, limitBytes, act, now, later } of cases) {
  test(title, () => {
    const fixture = burst(limitBytes);
    assert.deepEqual(fixture.handled, now);
    act?.(fixture);
    fixture.time.advance(0);
    assert.deepEqual(fixture.handled, later);
  });
}

test("the metrics record the queue's length and each request's wait", () => {
  const { time, stats } = burst();
  time.advance(0);
  const { forwardedQueueSize, forwardedWait } = stats.pipeline;
  assert.deepEqual([forwardedQueueSize.count, forwardedQueueSize.max], [5, 3]);
  assert.deepEqual(forwardedWait.histogram([0]), [1, 4]);
});
