/** Starts a server, runs `work` once it is ready, records its stalls, then stops it and removes its data. */
import { milliseconds } from "../../../packages/cli/dist/load-generator/index.js";
import type { RunningServer, Settings } from "./contender.ts";
import type { Stage } from "./part.ts";
import { untilServing } from "./server-view.ts";

export async function withServer(
  stage: Stage,
  work: (server: RunningServer) => Promise<void>,
  settings?: Settings,
): Promise<void> {
  const { contender } = stage;
  const server = await contender.start(undefined, settings);
  try {
    await untilServing(server.port);
    // Discard the stalls during startup, which delay no client.
    await server.longestStall();
    await work(server);
    await recordStall(stage, [server]);
  } finally {
    await server.stop();
    contender.remove(server.dataDir);
  }
}

/** Key prefixes for event-loop stalls and for the CPU time of the longest event-loop turn. The suite name follows. */
export const STALL = "stall.";
export const TURN = "turn.";

/** Records each server's longest stall since the previous reading. */
export async function recordStall(stage: Stage, servers: readonly RunningServer[]): Promise<void> {
  const { part } = stage;
  for (const server of servers) {
    const stall = await server.longestStall();
    if (stall === undefined) continue;
    stage.record(milliseconds(`${STALL}${part}`, `longest stall of the event loop: ${part}`, stall.stallMs));
    stage.record(milliseconds(`${TURN}${part}`, `CPU time of the longest event-loop turn: ${part}`, stall.turnMs));
  }
}
