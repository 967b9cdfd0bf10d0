import { channel } from "node:diagnostics_channel";
import type { WaitQueue } from "./wait-queue.ts";

/**
 * The name of the `node:diagnostics_channel` that receives a {@link LockTrace} whenever this process acquires, fails to
 * acquire, releases or loses a lock, lease or leadership. Nothing is computed unless the channel has subscribers.
 */
export const LOCK_CHANNEL = "vivarium.recipes.lock";

/** A message on the {@link LOCK_CHANNEL} diagnostics channel. */
export interface LockTrace {
  /** What happened. `gaveUp` means that the attempt ended without acquiring. */
  readonly event: "acquired" | "gaveUp" | "released" | "lost";
  /** The path of the lock, semaphore or election. */
  readonly path: string;
  /** The kind of node, such as "lock", "read", "write", "lease" or "candidate". */
  readonly kind: string;
  /** The path of the held node, or undefined if nothing was acquired. */
  readonly node: string | undefined;
  /** In milliseconds: the wait time for `acquired` and `gaveUp`, and the hold time for `released` and `lost`. */
  readonly tookMs: number;
  /** The cause of a `gaveUp` or `lost` event, if there is one. */
  readonly error: unknown;
}

const lockChannel = channel(LOCK_CHANNEL);

export interface TraceDetails {
  readonly queue: WaitQueue;
  readonly kind: string;
  readonly node?: string | undefined;
  readonly sinceMs: number;
  readonly error?: unknown;
}

export function traceLock(event: LockTrace["event"], { queue, kind, node, sinceMs, error }: TraceDetails): void {
  if (!lockChannel.hasSubscribers) return;
  const tookMs = queue.zk.environment.clock.monotonicMs() - sinceMs;
  lockChannel.publish({ event, path: queue.path, kind, node, tookMs, error } satisfies LockTrace);
}
