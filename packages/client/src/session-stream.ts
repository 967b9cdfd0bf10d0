import { listenForAbort } from "./abort-listeners.ts";
import { Deadline, type DeadlineClient, type WaitOptions } from "./deadline.ts";
import type { SessionEvent } from "./session-event.ts";

export interface SessionSource extends DeadlineClient {
  readonly machine: { readonly isTerminated: boolean };
}

/** Returns session events as an async iterable. Events are buffered from the time of the call, so none is lost. */
export function sessionEvents(
  source: SessionSource,
  options: WaitOptions,
): AsyncGenerator<SessionEvent, void, undefined> {
  const deadline = new Deadline(source, options, { op: "sessionEvents" });
  const expiry = deadline.signal;
  const queue: SessionEvent[] = [];
  let isStopped = false;
  let wake: () => void = () => undefined;
  const stop = (): void => {
    isStopped = true;
    unsubscribe();
    deadline.stop();
    wake();
  };
  const unsubscribe = source.onSessionEvent((event) => {
    queue.push(event);
    if (source.machine.isTerminated) stop();
    wake();
  });
  listenForAbort(expiry, stop);
  if (source.machine.isTerminated || expiry?.aborted === true) stop();

  async function* generateEvents(): AsyncGenerator<SessionEvent, void, undefined> {
    while (options.signal?.aborted !== true) {
      deadline.check();
      const event = queue.shift();
      if (event !== undefined) {
        yield event;
      } else if (isStopped) {
        return;
      } else {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    }
  }

  // A `finally` block would not run if the generator was never started, nor while it is waiting for an event.
  const events = generateEvents();
  const finish = events.return.bind(events);
  events.return = (value) => {
    stop();
    return finish(value);
  };
  return events;
}
