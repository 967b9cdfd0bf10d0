/** Helpers that check how long recipes take: deadlines during faults, and progress after them. */
import { RequestError, type WaitOptions } from "@vivarium/client";
import type { RecipeTestContext } from "./recipe-test-types.ts";

/** How long a call may outlast its deadline. While connected, it may wait up to a second for its clean-up. */
const GRACE_MS = { connected: 1100, disconnected: 1 };
const POLL_MS = 100;
/**
 * How long a client must have been connected before a condition that is still false counts as a violation. It exceeds
 * the longest session timeout, 40 s, for which a killed client keeps its nodes.
 */
const PROGRESS_MS = 50_000;

/** Draws a timeout: usually short enough to expire, and sometimes infinite. */
export function drawTimeout({ rng }: RecipeTestContext): number {
  return rng.chance(0.3) ? Number.POSITIVE_INFINITY : rng.ms(0, rng.pick([5, 50, 2000]));
}

/** Makes a call with either a timeout or an abort signal, and reports a violation if the call outlasts it. */
export async function withinDeadline<T>(
  context: RecipeTestContext,
  call: (options: WaitOptions) => Promise<T>,
  timeoutMs = drawTimeout(context),
): Promise<T> {
  if (timeoutMs === Number.POSITIVE_INFINITY) return call({ timeoutMs });
  const { zk, rng, sleep, fail } = context;
  const controller = new AbortController();
  const calling = call(rng.chance(0.5) ? { timeoutMs } : { signal: controller.signal });
  let isSettled = false;
  const watch = async (): Promise<void> => {
    await sleep(timeoutMs);
    if (isSettled) return;
    controller.abort();
    await sleep(zk.state === "connected" ? GRACE_MS.connected : GRACE_MS.disconnected);
    if (!isSettled) fail(`a call outlasts its deadline of ${timeoutMs} ms: ${call}`);
  };
  void watch();
  try {
    return await calling;
  } finally {
    isSettled = true;
  }
}

/**
 * Polls until `condition` holds, and reports a violation if that takes too long. A request that fails counts as false.
 * @param what The condition in words, such as "the queue is empty".
 */
export async function eventually(
  { zk, sleep, fail, backlogMs }: RecipeTestContext,
  what: string,
  condition: () => boolean | Promise<boolean>,
): Promise<void> {
  const limitMs = PROGRESS_MS + backlogMs;
  for (let connectedMs = 0; connectedMs < limitMs; connectedMs += zk.state === "connected" ? POLL_MS : 0) {
    try {
      if (await condition()) return;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
    }
    await sleep(POLL_MS);
  }
  fail(`no progress after the faults ended: expected that ${what}`);
}

/** Runs an endless loop, such as `LeaderSelector.run`, and stops it after a random time of at most `longestMs`. */
export async function runForAWhile(
  { rng, sleep }: RecipeTestContext,
  longestMs: number,
  loop: (options: { signal: AbortSignal }) => Promise<unknown>,
): Promise<void> {
  const controller = new AbortController();
  void sleep(rng.ms(0, longestMs)).then(() => controller.abort());
  await loop({ signal: controller.signal });
}
