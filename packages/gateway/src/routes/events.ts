/** What changes, as it happens: a stream of events, or the next few as the answer to one request. */

import { NoAuthError, type ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import { eventStream } from "../events/event-stream.ts";
import { type EventId, eventOf, formatEventId, parseEventId } from "../events/journal.ts";
import { Reader } from "../events/reader.ts";
import { Problem } from "../problem.ts";
import { jsonAnswer } from "../reply.ts";
import { type Asked, flag, route, wholeNumber } from "../route.ts";

const MAX_WAIT_S = 300;
/** One page shows no more. */
const MAX_PATHS = 1000;

const events = route({
  method: "GET",
  address: "/v1/events",
  ofNode: true,
  summary: "Changes of a node, as they happen",
  query: z.strictObject({
    recursive: flag.default(false).describe("true: of everything below it, too."),
    since: z
      .string()
      .optional()
      .describe("An event's id, or a zxid: begins with what came after it. Otherwise: with what comes now."),
    wait: wholeNumber(0, MAX_WAIT_S)
      .optional()
      .describe("Seconds. Instead of a stream: JSON, as soon as something has changed, or when the time is over."),
  }),
  headers: {
    "Last-Event-ID": { doc: "The same as `since`; browsers send it when they come back.", pattern: "^\\d+(\\.\\d+)?$" },
  },
  answers: {
    200: {
      doc: "Events ready, created, dataChanged, childrenChanged, deleted, and gap: something was missed, read again.",
      contentType: "text/event-stream",
    },
  },
  async run(asked) {
    const { path, query, header } = asked;
    const since = idOf(header("last-event-id") ?? query.since);
    const reader = await readerOf(asked, { path, recursive: query.recursive, since });
    if (query.wait === undefined)
      return eventStream([reader], { id: reader.id, event: { type: "ready", path } }, payerOf(asked));
    await untilNews(asked, reader, query.wait * 1000);
    const changes: unknown[] = [];
    for (let entry = reader.take(); entry !== undefined; entry = reader.take()) changes.push(eventOf(entry));
    return jsonAnswer({ events: changes, next: formatEventId(reader.id) });
  },
});

type Asking = Pick<Asked<unknown, unknown>, "zk" | "feeds" | "exchange">;

const payerOf = ({ feeds, exchange }: Asking) => ({ budget: feeds.budget, client: exchange.client });

/** Its seat is given back when the exchange is over, however that ends. */
async function readerOf(
  { zk, feeds, exchange }: Asking,
  { path, recursive, since }: { path: string; recursive: boolean; since: EventId | undefined },
): Promise<Reader> {
  const { feed, leave } = await feeds.join(path, recursive, exchange);
  exchange.whenOver(leave);
  const reader = new Reader(feed, path, since);
  if (since !== undefined && reader.hasMissed && !recursive && (await isUnchanged(zk, path, since)))
    reader.missedNothing();
  return reader;
}

function idOf(text: string | undefined): EventId | undefined {
  if (text === undefined) return undefined;
  const id = parseEventId(text);
  if (id === undefined) throw new Problem(400, `${text} is no event's id and no zxid.`);
  return id;
}

/** A node that is there says by itself what was last done with it; of one that is not, nobody knows since when. */
async function isUnchanged(zk: ZooKeeper, path: string, { zxid }: EventId): Promise<boolean> {
  const stat = await zk.exists(path).catch((error) => {
    // One node that is not for this reader must not end the stream of all others.
    if (error instanceof NoAuthError) return null;
    throw error;
  });
  return stat !== null && stat.mzxid <= zxid && stat.pzxid <= zxid;
}

function untilNews({ zk, exchange }: Asking, reader: Reader, waitMs: number): Promise<void> {
  return new Promise((resolve) => {
    const look = () => (reader.hasNews || reader.feed.isOver) && resolve();
    const timer = zk.ports.clock.setTimer(waitMs, resolve);
    const stopListening = reader.feed.listen(look);
    exchange.whenOver(() => {
      timer.cancel();
      stopListening();
      resolve();
    });
    look();
  });
}

const allOf = (zxid: number): EventId => ({ zxid, nth: Number.POSITIVE_INFINITY });

const eventsOfMany = route({
  method: "POST",
  address: "/v1/events",
  isSafe: true,
  summary: "Changes of several nodes, as they happen, in one stream",
  body: z.strictObject({
    paths: z.array(z.string().startsWith("/")).min(1).max(MAX_PATHS),
    since: z
      .record(z.string(), z.int().min(0))
      .default({})
      .describe("By path, the Zookeeper-Zxid with which it was read: what has happened since then is told, or a gap."),
  }),
  answers: {
    200: {
      doc: "Events as of one node; ready has no path. After the end of the stream read again what matters.",
      contentType: "text/event-stream",
    },
  },
  async run(asked) {
    const { zk, body } = asked;
    const readers = await Promise.all(
      [...new Set(body.paths)].map((path) => {
        const zxid = body.since[path];
        return readerOf(asked, { path, recursive: false, since: zxid === undefined ? undefined : allOf(zxid) });
      }),
    );
    return eventStream(readers, { id: allOf(zk.session.lastZxid ?? 0), event: { type: "ready" } }, payerOf(asked));
  },
});

export const eventRoutes = [events, eventsOfMany];
