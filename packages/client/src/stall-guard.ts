/**
 * After a process pause (a blocked event loop or a suspended machine), emits `maybeExpired` before any timer, immediate
 * or promise continuation of the application runs.
 *
 * A timer cannot run ahead of other overdue callbacks, so this uses node:async_hooks to check the clock before every
 * callback. That adds 0.2 to 0.4 µs to each `await` in the process, so it requires `stallGuard: true`.
 */
import { createHook } from "node:async_hooks";

export interface Guarded {
  /**
   * The monotonic time at which `checkExpiry` must be called, or Infinity. It only increases between calls to `guard`.
   */
  expiryCheckAtMs(): number;
  checkExpiry(): void;
}

const guarded = new Set<Guarded>();
/** No guarded session needs a check before this time. */
let earliestMs = Number.POSITIVE_INFINITY;

const hook = createHook({
  before() {
    if (performance.now() >= earliestMs) checkAll();
  },
});

function checkAll(): void {
  const nowMs = performance.now();
  for (const each of [...guarded]) if (nowMs >= each.expiryCheckAtMs()) each.checkExpiry();
  earliestMs = Number.POSITIVE_INFINITY;
  for (const each of guarded) earliestMs = Math.min(earliestMs, each.expiryCheckAtMs());
}

/** Starts guarding a session. Call it again whenever `expiryCheckAtMs` may have decreased. */
export function guard(each: Guarded): void {
  if (guarded.size === 0) hook.enable();
  guarded.add(each);
  earliestMs = Math.min(earliestMs, each.expiryCheckAtMs());
}

export function unguard(each: Guarded): void {
  if (guarded.delete(each) && guarded.size === 0) hook.disable();
}
