/**
 * Delays the durable writes of the transaction log. It is loaded with `--import`, so the server needs no benchmark code.
 *
 * On Linux, `NodeDisk` makes a log write durable by calling `fs.write` on a descriptor that was opened with O_DSYNC.
 * After the signal, the next such write starts a stall, and all such writes wait until it ends. The event loop keeps
 * running, as it does when a real disk stalls.
 */
import fs from "node:fs";
import { isMainThread } from "node:worker_threads";
import { FSYNC_STALL_MS, FSYNC_STALL_SIGNAL } from "./fsync-stall.ts";

if (isMainThread) {
  const { open, write } = fs;
  /** Whether each descriptor has O_DSYNC. Opening a file replaces the entry of a reused number. */
  const isDurable: boolean[] = [];
  let isStallRequested = false;
  let stallEndMs = 0;
  process.on(FSYNC_STALL_SIGNAL, () => {
    isStallRequested = true;
  });
  Object.assign(fs, {
    open(...args: unknown[]) {
      const [, flags] = args;
      const callback = args.pop() as (error: Error | null, fd: number) => void;
      const onOpen = (error: Error | null, fd: number) => {
        if (error === null) isDurable[fd] = typeof flags === "number" && (flags & fs.constants.O_DSYNC) !== 0;
        callback(error, fd);
      };
      Reflect.apply(open, fs, [...args, onOpen]);
    },
    write(...args: unknown[]) {
      const proceed = () => Reflect.apply(write, fs, args);
      if (isDurable[args[0] as number] !== true) return proceed();
      const nowMs = performance.now();
      if (isStallRequested) stallEndMs = nowMs + FSYNC_STALL_MS;
      isStallRequested = false;
      if (nowMs < stallEndMs) setTimeout(proceed, stallEndMs - nowMs);
      else proceed();
    },
  });
}
