import type { Socket } from "node:net";
import type { MemoryAccounts } from "@vivarium/core/runtime";
import type { Reply } from "../reply.ts";
import { type EventId, eventBytes } from "./event-buffer.ts";
import type { EventReader } from "./event-reader.ts";

/** The server-sent events field that sets the delay after which EventSource reconnects. */
const RETRY = Buffer.from("retry: 3000\n");
/** A comment line, which keeps proxies and clients from closing an idle stream. */
const HEARTBEAT = Buffer.from(":\n\n");
const HEADERS = { "content-type": "text/event-stream", "x-accel-buffering": "no" };

/** The budget and client that a stream's unsent events are charged to. */
interface ChargeTarget {
  readonly budget: MemoryAccounts;
  readonly client: string;
}

/**
 * Creates a response that streams server-sent events (SSE).
 * @param ready the first event; no change after it is missed
 */
export function eventStream(
  readers: readonly EventReader[],
  ready: { readonly id: EventId; readonly event: object },
  chargeTarget: ChargeTarget,
): Reply<never> {
  const stream = (socket: Socket) => {
    if (socket.destroyed) return;
    socket.write(Buffer.concat([RETRY, eventBytes(ready.id, JSON.stringify(ready.event))]));
    pipeEvents(readers, socket, chargeTarget);
  };
  return { status: 200, headers: HEADERS, stream };
}

/**
 * Pipes events to the socket with backpressure, so a slow reader holds at most one event beyond the socket's high-water
 * mark. Unsent bytes are charged to the memory budget, because the socket keeps them in memory even after the feed's
 * buffer of recent events has dropped them.
 */
function pipeEvents(readers: readonly EventReader[], socket: Socket, { budget, client }: ChargeTarget): void {
  const account = budget.open({ kind: "gateway", owner: client, shed: () => socket.destroy() });
  /** Readers waiting for the socket to drain, in FIFO order, so that a busy feed cannot starve the others. */
  const stalled = new Set<EventReader>();
  const flush = (reader: EventReader, isHeartbeat = false) => {
    if (!socket.writable) return;
    while (!socket.writableNeedDrain) {
      const entry = reader.take();
      if (entry === undefined) break;
      // Cork only when more events follow; a single event is faster without it.
      if (reader.hasNext && socket.writableCorked === 0) socket.cork();
      socket.write(entry.bytes);
    }
    if (socket.writableNeedDrain) stalled.add(reader);
    else if (reader.feed.isClosed) socket.destroySoon();
    else if (isHeartbeat && reader === readers[0]) socket.write(HEARTBEAT);
    socket.uncork();
    account.set(socket.writableLength);
  };
  const unsubscribers = readers.map((reader) => reader.listen(() => flush(reader, !reader.hasNext)));
  socket.once("close", () => {
    account.close();
    for (const unsubscribe of unsubscribers) unsubscribe();
  });
  socket.on("drain", () => {
    account.set(0);
    for (const reader of stalled) {
      if (socket.writableNeedDrain) return;
      stalled.delete(reader);
      flush(reader);
    }
  });
  for (const reader of readers) flush(reader);
}
