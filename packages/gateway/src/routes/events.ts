import { NoAuthError, RequestError, type ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import {
  type EventId,
  endOfTransaction,
  eventOf,
  formatEventId,
  lastCompleteZxid,
  parseEventId,
} from "../events/event-buffer.ts";
import { EventReader } from "../events/event-reader.ts";
import { EventReplay } from "../events/event-replay.ts";
import { eventStream } from "../events/event-stream.ts";
import { type NodeEvent, NodeEventSchema } from "../events/node-event.ts";
import { checkPath } from "../node-url.ts";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { flag, integerParameter, type RouteContext, route } from "../route.ts";
import { recordOf, stoppingEarly } from "../validation.ts";

const MAX_WAIT_S = 300;
/** The maximum number of paths in one stream, which is more than the console displays at a time. */
const MAX_PATHS = 1000;

const events = route({
  operationId: "watchNode",
  method: "GET",
  address: "/v1/events",
  takesNodePath: true,
  summary: "Watch a node for changes",
  query: z.strictObject({
    recursive: flag.default(false).describe("Also watch all descendants."),
    since: z
      .string()
      .optional()
      .describe("An event ID or zxid to resume after. By default, only new changes are reported."),
    wait: integerParameter(0, MAX_WAIT_S)
      .optional()
      .describe("Long polling: wait up to this many seconds for a change, and return JSON instead of a stream."),
  }),
  headers: {
    "Last-Event-ID": {
      doc: "Equivalent to `since`. Browsers send it when they reconnect.",
      pattern: "^\\d+(\\.\\d+)?$",
    },
  },
  responses: {
    200: {
      doc: "A stream of events, or JSON with `wait`.",
      events: NodeEventSchema,
      schema: z.object({
        events: z.array(NodeEventSchema),
        next: z.string().describe("The value of `since` for the next request."),
      }),
    },
  },
  async run(context) {
    const { path, query, header } = context;
    const since = idOf(header("last-event-id") ?? query.since);
    const reader = await readerOf(context, { path, recursive: query.recursive, since });
    if (query.wait === undefined)
      return eventStream([reader], { id: reader.id, event: { type: "ready", path } }, chargeTargetOf(context));
    await waitForEvent(context, reader, query.wait * 1000);
    const changes: NodeEvent[] = [];
    for (let entry = reader.take(); entry !== undefined; entry = reader.take()) changes.push(eventOf(entry));
    return jsonReply({ events: changes, next: formatEventId(reader.id) });
  },
});

type StreamContext = Pick<RouteContext<unknown, unknown>, "zk" | "feeds" | "exchange">;

const chargeTargetOf = ({ feeds, exchange }: StreamContext) => ({ budget: feeds.budget, client: exchange.client });

/** Subscribes to a feed for the duration of the exchange. */
async function readerOf(
  { zk, feeds, exchange }: StreamContext,
  { path, recursive, since }: { path: string; recursive: boolean; since: EventId | undefined },
): Promise<EventReader> {
  const { feed, leave } = await feeds.join(path, recursive, exchange);
  exchange.onFinished(leave);
  const reader = new EventReader(feed, path, since);
  if (since === undefined) return reader;
  if (!(await hasReached(zk, since))) {
    reader.startWithGap();
    return reader;
  }
  if (!reader.hasMissed) return reader;
  if (!recursive && (await isUnchanged(zk, path, since))) {
    reader.clearGap();
    return reader;
  }
  const replay = new EventReplay(zk, { path, recursive, since, owner: exchange.client, budget: feeds.budget });
  exchange.onFinished(() => replay.close());
  await replay.start();
  if (!replay.hasFailed) reader.fillGap(replay);
  return reader;
}

function idOf(text: string | undefined): EventId | undefined {
  if (text === undefined) return undefined;
  const id = parseEventId(text);
  if (id === undefined) throw new Problem(400, `${text} is not a valid event ID or zxid.`);
  return id;
}

/** Whether the server has the ID's transaction. The ID may come from a server that is ahead, or from another ensemble. */
async function hasReached(zk: ZooKeeper, { zxid }: EventId): Promise<boolean> {
  if (zxid <= (zk.session.lastZxid ?? 0)) return true;
  await zk.sync().catch((error) => {
    if (!(error instanceof RequestError)) throw error;
  });
  return zxid <= (zk.session.lastZxid ?? 0);
}

/**
 * Whether the znode's Stat shows no change after the given event. A missing znode could have been deleted at any time,
 * so it counts as changed.
 */
async function isUnchanged(zk: ZooKeeper, path: string, since: EventId): Promise<boolean> {
  const zxid = lastCompleteZxid(since);
  const stat = await zk.exists(path).catch((error) => {
    // One unreadable znode must not fail a stream that covers others.
    if (error instanceof NoAuthError) return null;
    throw error;
  });
  return stat !== null && stat.mzxid <= zxid && stat.pzxid <= zxid;
}

function waitForEvent({ zk, exchange }: StreamContext, reader: EventReader, waitMs: number): Promise<void> {
  return new Promise((resolve) => {
    const check = () => (reader.hasNext || reader.feed.isClosed) && resolve();
    const timer = zk.environment.clock.setTimer(waitMs, resolve);
    const stopListening = reader.listen(check);
    exchange.onFinished(() => {
      timer.cancel();
      stopListening();
      resolve();
    });
    check();
  });
}

const eventsOfMany = route({
  operationId: "watchNodes",
  method: "POST",
  address: "/v1/events",
  isSafe: true,
  summary: "Watch several nodes in one stream",
  body: z.strictObject({
    paths: stoppingEarly(z.array(z.string().startsWith("/")).min(1).max(MAX_PATHS)),
    since: recordOf(z.int().min(0))
      .default({})
      .describe(
        "For each path, the Zookeeper-Zxid at which it was read. Later changes are replayed, or reported as a gap.",
      ),
  }),
  responses: {
    200: {
      doc: "The same events as for one node, except that ready has no path. Read the nodes again after the stream ends.",
      events: NodeEventSchema.partial({ path: true }),
    },
  },
  async run(context) {
    const { zk, body } = context;
    for (const [index, path] of body.paths.entries()) checkPath(path, `The path at index ${index}`);
    const paths = new Set(body.paths);
    if (Object.keys(body.since).some((path) => !paths.has(path))) {
      throw new Problem(422, "`since` has a path that is not in `paths`. Add it there, or remove it.");
    }
    const readers = await Promise.all(
      [...paths].map((path) => {
        const zxid = body.since[path];
        return readerOf(context, {
          path,
          recursive: false,
          since: zxid === undefined ? undefined : endOfTransaction(zxid),
        });
      }),
    );
    return eventStream(
      readers,
      { id: endOfTransaction(zk.session.lastZxid ?? 0), event: { type: "ready" } },
      chargeTargetOf(context),
    );
  },
});

/** Routes that report changes, as server-sent events or by long polling. */
export const eventRoutes = [events, eventsOfMany];
