import assert from "node:assert/strict";
import { test } from "node:test";
import { collectLogs, LogThrottle, VirtualClock } from "@vivarium/core/runtime";
import { LeadershipCheck } from "./leadership-check.ts";

const HEARTBEAT_MS = 250;
const PAUSE_MS = 8 * HEARTBEAT_MS;

test("answers that have waited during a second pause do not confirm the leader", async () => {
  const clock = new VirtualClock();
  const rounds: number[] = [];
  const check = new LeadershipCheck({
    clock,
    log: new LogThrottle({ logger: collectLogs().logger, clock }),
    heartbeatMs: HEARTBEAT_MS,
    leader: { isQuorumSilent: () => false },
    confirm: (id) => rounds.push(id),
  });
  check.onHeartbeat(true);
  await clock.run(PAUSE_MS);
  let writes = 0;
  check.whenOpen(() => writes++);
  await clock.run(PAUSE_MS);
  check.onConfirmed(1);
  await clock.run(0);
  assert.deepEqual([rounds, check.isOpen(), writes], [[1, 2], false, 0]);
  check.onConfirmed(2);
  assert.deepEqual([check.isOpen(), writes], [true, 1]);
});
