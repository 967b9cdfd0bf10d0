/** The entry point of an I/O thread. It loads the key stores, and sends its log records to the main thread. */
import {
  createLogger,
  NodeClock,
  plainHandshakes,
  runIoThread,
  setNodeInternalsEnabled,
  threadBusyMs,
} from "@vivarium/core/runtime";
import type { IoThreadOptions } from "./io-thread-options.ts";

runIoThread(async (thread) => {
  const { tls, useNodeInternals, logLevel } = thread.data as IoThreadOptions;
  if (!useNodeInternals) setNodeInternalsEnabled(false);
  const logger = createLogger({ level: logLevel, now: Date.now, write: (record) => thread.post(record) }).child({
    ioThread: thread.index,
  });
  const { clients, secureClients } =
    tls === undefined
      ? plainHandshakes
      : await (await import("../tls/index.ts")).openHandshakes({ config: tls, clock: new NodeClock(), logger });
  return { handshakes: { clients, secureClients }, onRequest: threadBusyMs };
});
