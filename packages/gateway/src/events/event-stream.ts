/** Events as an answer that does not end: server-sent events, which browsers read with EventSource. */
import type { Socket } from "node:net";
import type { MemoryBudget } from "@vivarium/core/runtime";
import type { Reply } from "../reply.ts";
import { type EventId, eventBytes } from "./journal.ts";
import type { Reader } from "./reader.ts";

/** After which a browser comes back when its stream has ended. */
const RETRY = Buffer.from("retry: 3000\n");
/** A comment, which shows everybody on the way that the stream is alive. */
const SIGN_OF_LIFE = Buffer.from(":\n\n");
const HEADERS = { "content-type": "text/event-stream", "cache-control": "no-store", "x-accel-buffering": "no" };

/** Where a stream charges the events that its client has not received yet. */
interface Payer {
  readonly budget: MemoryBudget;
  readonly client: string;
}

/** @param ready the first event: from then on nothing is missed */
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
 * Writes nothing while the socket is full, so a slow reader holds at most one event beyond the socket's high-water mark.
 * That is charged to the budget, because the socket keeps it alive after the journal has dropped it.
 */
function follow(readers: readonly Reader[], socket: Socket, { budget, client }: Payer): void {
  const account = budget.open({ kind: "gateway", owner: client, shed: () => socket.destroy() });
  /** Those that found it full, the longest waiting first: a busy feed silences no other. */
  const stalled = new Set<Reader>();
  const pour = (reader: Reader, isBeat = false) => {
    if (!socket.writable) return;
    while (!socket.writableNeedDrain) {
      const entry = reader.take();
      if (entry === undefined) break;
      // Several leave together; one alone is quicker without that.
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
