import { setTimeout as wait } from "node:timers/promises";
import type { ServerView } from "@vivarium/client";
import { zxidCounter } from "@vivarium/core/protocol";

export interface CatchUpOptions {
  readonly id: number;
  /** Queries the current state of all members. */
  poll(): Promise<readonly ServerView[]>;
  readonly withinMs: number;
  /** Called periodically with a progress message. */
  onProgress(progress: string): void;
}

const POLL_INTERVAL_MS = 250;
const PROGRESS_INTERVAL_MS = 5000;

/**
 * Waits until a server has caught up with the leader, and returns false on timeout.
 *
 * Writes continue while the servers are queried, so their zxids may never be equal. A server counts as caught up when
 * it is serving and has reached the zxid that the leader had in the previous poll.
 */
export async function hasCaughtUp({ id, poll, withinMs, onProgress }: CatchUpOptions): Promise<boolean> {
  const startedMs = performance.now();
  let reportedMs = startedMs;
  let leaderZxid = Number.POSITIVE_INFINITY;
  for (;;) {
    const servers = await poll();
    const server = servers.find((candidate) => candidate.id === id);
    const leader = servers.find(({ state }) => state === "leader" || state === "standalone");
    const isServing = server?.isServing === true;
    if (isServing && (leader === server || (server.zxid ?? -1) >= leaderZxid)) return true;
    const reported = leader?.zxid ?? null;
    // Until the first write of its epoch, a leader reports counter 0, and its followers report their last transaction.
    if (reported !== null) leaderZxid = zxidCounter(reported) === 0 ? 0 : reported;
    const nowMs = performance.now();
    if (nowMs - startedMs > withinMs) return false;
    if (nowMs - reportedMs > PROGRESS_INTERVAL_MS) {
      reportedMs = nowMs;
      const lag = server?.lag;
      onProgress(
        isServing && lag !== null && lag !== undefined
          ? `Server ${id} is ${lag} transactions behind.`
          : `Server ${id} ${server?.state === "unknown" ? "cannot be queried" : "is not serving yet"}: ${server?.problem ?? server?.state ?? "it is not a member"}.`,
      );
    }
    await wait(POLL_INTERVAL_MS);
  }
}
