import { Pacer } from "@vivarium/core/base";
import type { Task } from "../components/task.ts";
import { wasThrottled } from "./request.ts";

/** How long an operation that the user cannot cancel waits for a rate limit. */
const PATIENCE_MS = 30_000;

const clock = {
  monotonicMs: () => performance.now(),
  setTimer(delayMs: number, callback: () => void) {
    const timer = setTimeout(callback, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
};
const random = { int: (limit: number) => Math.floor(Math.random() * limit) };

/** A {@link Task}, or an operation that has only a part of one. */
type Operation = { readonly [Key in keyof Task]?: Task[Key] | undefined };

const pacers = new WeakMap<Operation, Pacer>();

function pacerOf(operation: Operation): Pacer {
  const pacer =
    pacers.get(operation) ??
    new Pacer({
      clock,
      random,
      isThrottled: wasThrottled,
      patienceMs: operation.signal === undefined ? PATIENCE_MS : Number.POSITIVE_INFINITY,
      onThrottled: () => operation.showProgress?.("Waiting for a rate limit…"),
    });
  pacers.set(operation, pacer);
  return pacer;
}

/** The number of operations, up to `maxOperations`, for the next multi of a task. */
export const batchSize = (task: Task, maxOperations: number): number => pacerOf(task).batchSize(maxOperations);

/**
 * Sends one request of a bulk operation, and repeats it while the gateway or a server throttles it.
 * @throws `signal.reason` if it aborts during a pause. A request in flight is not aborted.
 */
export function paced<T>(send: () => Promise<T>, operation: Operation = {}): Promise<T> {
  const { signal } = operation;
  const wait = (turn: Promise<void>) =>
    new Promise<void>((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = () => reject(signal?.reason);
      signal?.addEventListener("abort", abort);
      void turn.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
    });
  return pacerOf(operation).run(send, { wait });
}
