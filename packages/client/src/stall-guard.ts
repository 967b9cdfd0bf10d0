/**
 * After a process pause (a blocked event loop or a suspended machine), emits `maybeExpired` before any timer, immediate
 * or promise continuation of the application runs.
 *
 * A timer cannot run ahead of other overdue callbacks, so this uses node:async_hooks to check the clock before every
 * callback. That adds 0.2 to 0.4 µs to each `await` in the process, so it requires `stallGuard: true`.
 */
import { createHook, executionAsyncResource } from "node:async_hooks";
import { performance } from "node:perf_hooks";
import { javaScriptRuntime } from "@vivarium/core/runtime";
import { CallerContext } from "./caller-context.ts";

export interface GuardedSession {
  /**
   * The monotonic time at which `checkExpiry` must be called, or Infinity. The value must not decrease unless `guard`
   * is called again.
   */
  expiryCheckAtMs(): number;
  checkExpiry(): void;
}

const guardedSessions = new Set<GuardedSession>();
/** No guarded session needs a check before this time. */
let earliestMs = Number.POSITIVE_INFINITY;

function before(): void {
  // The client switches contexts in the middle of its own steps, which a check must not interrupt.
  if (performance.now() >= earliestMs && !(executionAsyncResource() instanceof CallerContext)) checkAll();
}

/** Calls `before` ahead of every callback and promise continuation, until the returned function is called. */
function installHooks(): () => void {
  const hook = createHook({ before }).enable();
  const removePromiseHook =
    javaScriptRuntime.asyncHooks === "callbacks"
      ? process.getBuiltinModule("node:v8").promiseHooks.onBefore(before)
      : undefined;
  return () => {
    hook.disable();
    removePromiseHook?.();
  };
}

let removeHooks = (): void => {};

function checkAll(): void {
  const nowMs = performance.now();
  for (const session of [...guardedSessions]) if (nowMs >= session.expiryCheckAtMs()) session.checkExpiry();
  earliestMs = Number.POSITIVE_INFINITY;
  for (const session of guardedSessions) earliestMs = Math.min(earliestMs, session.expiryCheckAtMs());
}

/** Starts guarding a session. Call it again whenever `expiryCheckAtMs` may have decreased. */
export function guard(session: GuardedSession): void {
  if (guardedSessions.size === 0) removeHooks = installHooks();
  guardedSessions.add(session);
  earliestMs = Math.min(earliestMs, session.expiryCheckAtMs());
}

export function unguard(session: GuardedSession): void {
  if (guardedSessions.delete(session) && guardedSessions.size === 0) removeHooks();
}
