/**
 * When a server has caught up. Writes go on while the servers are asked, one after the other, so that it is never seen to
 * have exactly what the leader has. It is in step when it serves, and has all that the leader had when it was asked before.
 */
import { setTimeout as wait } from "node:timers/promises";
import type { ServerView } from "@vivarium/client";

export interface CatchingUp {
  readonly id: number;
  /** All members as they are now. */
  look(): Promise<readonly ServerView[]>;
  readonly withinMs: number;
  /** How far it is, as a sentence; now and then. */
  tell(progress: string): void;
}

const LOOK_AGAIN_MS = 250;
const TELL_AGAIN_MS = 5000;

/** @returns false when it did not in time */
export async function hasCaughtUp({ id, look, withinMs, tell }: CatchingUp): Promise<boolean> {
  const startedMs = performance.now();
  let toldMs = startedMs;
  let leadersZxid = Number.POSITIVE_INFINITY;
  for (;;) {
    const servers = await look();
    const server = servers.find((one) => one.id === id);
    const leader = servers.find(({ state }) => state === "leader" || state === "standalone");
    const isServing = server?.isServing === true;
    if (isServing && (leader === server || (server.zxid ?? -1) >= leadersZxid)) return true;
    leadersZxid = leader?.zxid ?? leadersZxid;
    const nowMs = performance.now();
    if (nowMs - startedMs > withinMs) return false;
    if (nowMs - toldMs > TELL_AGAIN_MS) {
      toldMs = nowMs;
      const lag = server?.lag;
      tell(
        isServing && lag !== null && lag !== undefined
          ? `Server ${id} is ${lag} transactions behind.`
          : `Server ${id} does not serve yet: ${server?.problem ?? server?.state ?? "it is no member"}.`,
      );
    }
    await wait(LOOK_AGAIN_MS);
  }
}
