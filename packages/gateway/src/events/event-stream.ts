import type { Socket } from "node:net";
import type { MemoryBudget } from "@vivarium/core/runtime";
import type { Reply } from "../reply.ts";
import { type EventId, eventBytes } from "./journal.ts";
import type { Reader } from "./reader.ts";

/** Sets the delay after which EventSource reconnects. */
const RETRY = Buffer.from("retry: 3000\n");
/** A comment line, which keeps proxies and clients from closing an idle stream. */
const SIGN_OF_LIFE = Buffer.from(":\n\n");
const HEADERS = { "content-type": "text/event-stream", "cache-control": "no-store", "x-accel-buffering": "no" };

/** The budget and client that a stream's unsent events are charged to. */
interface Payer {
  readonly budget: MemoryBudget;
  readonly client: string;
}

/**
 * Creates a response that streams server-sent events (SSE).
 * @param ready the first event; no change after it is missed
 */
export function eventStream(
  readers: readonly Reader[],
  ready: { readonly id: EventId; readonly event: object },
  payer: Payer,
): Reply {
  const stream = (socket: Socket) => {
    if (socket.destroyed) return;
    socket.write(Buffer.concat([RETRY, eventBytes(ready.id, JSON.stringify(ready.event))]));
    follow(readers, socket, payer);
  };
  return { status: 200, headers: HEADERS, stream };
}

/**
 * Pipes events to the socket with backpressure, so a slow reader holds at most one event beyond the socket's high-water
 * mark. Unsent bytes are charged to the budget, because the socket keeps them alive after the journal has dropped them.
 */
function follow(readers: readonly Reader[], socket: Socket, { budget, client }: Payer): void {
  const account = budget.open({ kind: "gateway", owner: client, shed: () => socket.destroy() });
  /** Readers waiting for the socket to drain, in FIFO order, so that a busy feed cannot starve the others. */
  const stalled = new Set<Reader>();
  const pour = (reader: Reader, isBeat = false) => {
    if (!socket.writable) return;
    while (!socket.writableNeedDrain) {
      const entry = reader.take();
      if (entry === undefined) break;
      // Cork only when more events follow; a single event is faster without it.
      if (reader.hasNews && socket.writableCorked === 0) socket.cork();
      socket.write(entry.bytes);
    }
    if (socket.writableNeedDrain) stalled.add(reader);
    else if (reader.feed.isOver) socket.destroySoon();
    else if (isBeat && reader === readers[0]) socket.write(SIGN_OF_LIFE);
    socket.uncork();
    account.set(socket.writableLength);
  };
  const ends = readers.map((reader) => reader.feed.listen(() => pour(reader, !reader.hasNews)));
  socket.once("close", () => {
    account.close();
    for (const end of ends) end();
  });
  socket.on("drain", () => {
    account.set(0);
    for (const reader of stalled) {
      if (socket.writableNeedDrain) return;
      stalled.delete(reader);
      pour(reader);
    }
  });
  for (const reader of readers) pour(reader);
}
