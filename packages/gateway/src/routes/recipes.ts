import { paced } from "@vivarium/client/internal";
import {
  DEAD_LETTER_NAME,
  findRecipes,
  inspectNode,
  type NodeSummary,
  type RecipeView,
  redriveDeadLetter,
} from "@vivarium/recipes/internal";
import { z } from "zod";
import { sessionText } from "../node-json.ts";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { consistencyParameters, integerParameter, route, syncIfRequested } from "../route.ts";
import { Deadlocks, deadlocksJson } from "./locks.ts";

const MAX_LISTED = 1000;
/** The estimated memory of one listed node, with its previews and its JSON. A queue has four lists. */
const LISTED_NODE_BYTES = 8192;

/** Each list repeats the path, and a running item has a second one for its lock. */
const PATHS_PER_ROW = 5;

const unixTime = z.int().nullable().describe("Unix time in milliseconds.");
const lastRunMs = z.int().describe("The last tick that a process has claimed, as Unix time in milliseconds.");
const stalledMs = z
  .int()
  .nullable()
  .describe(
    "For how many milliseconds an item has been due, if that is a minute or more and no consumer is active. Otherwise null. If a consumer was active after the item was added, this takes two requests that are 5 s apart.",
  );
const summaryShape = {
  path: z.string(),
  session: z.string().nullable().describe("The owner of an ephemeral node. Null for other nodes."),
  createdMs: unixTime,
  data: z
    .object({
      text: z.string().nullable().describe("Null if binary or omitted."),
      isTruncated: z.boolean(),
      isOmitted: z
        .boolean()
        .describe("Whether the data is too large for this view. sizeBytes is then the node's. Read it at /v1/nodes."),
      sizeBytes: z.int(),
    })
    .nullable()
    .describe("The start of the data or payload. Null if the caller may not read the node."),
};
const itemsOf = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.object({
    total: z.int().nullable().describe("Null if unknown."),
    items: z.array(z.object({ ...summaryShape, id: z.string().nullable(), failures: z.int(), ...shape })),
  });

const Recipe = z.discriminatedUnion("type", [
  z.object({
    type: z.literal("service"),
    total: z.int(),
    instances: z.array(
      z.object({
        ...summaryShape,
        instance: z
          .object({
            address: z.string().nullable(),
            port: z.number().nullable(),
            sslPort: z.number().nullable(),
            enabled: z.boolean(),
            serviceType: z.string(),
          })
          .nullable()
          .describe("Null if the node is unreadable or too large, or is not an instance."),
      }),
    ),
  }),
  z.object({
    type: z.enum(["election", "lock", "semaphore"]),
    total: z.int(),
    holders: z.int(),
    contenders: z.array(z.object({ ...summaryShape, isHolder: z.boolean(), isShared: z.boolean() })),
  }),
  z.object({ type: z.literal("group"), total: z.int(), members: z.array(z.object(summaryShape)) }),
  z.object({ type: z.literal("job"), lastRunMs }),
  z.object({
    type: z.literal("queue"),
    path: z.string().describe("The path of the queue, also if that of its locks or dead letters was requested."),
    oldestMs: unixTime,
    stalledMs,
    waiting: itemsOf({}),
    delayed: itemsOf({ dueMs: z.number().describe("Unix time in milliseconds.") }),
    running: itemsOf({ consumer: z.object(summaryShape).nullable() }),
    dead: itemsOf({
      error: z.string().nullable().describe("Null, and failures is 0, if the node is unreadable, omitted or invalid."),
      cause: z.string().optional().describe("The causes of the error, one per line, nearest first. Up to 1500 bytes."),
      stack: z.string().optional().describe("The stack trace of the error. Up to 2000 bytes."),
    }),
  }),
]);

function nodeJson<Node extends NodeSummary>({ sessionId, ...others }: Node) {
  return { ...others, session: sessionId === null || sessionId === 0n ? null : sessionText(sessionId) };
}

function recipeJson(view: RecipeView): z.output<typeof Recipe> {
  switch (view.type) {
    case "service":
      return { ...view, instances: view.instances.map(nodeJson) };
    case "group":
      return { ...view, members: view.members.map(nodeJson) };
    case "job":
      return view;
    case "queue": {
      const { waiting, delayed, running, dead } = view;
      const runningItems = running.items.map((item) => ({
        ...nodeJson(item),
        consumer: item.consumer && nodeJson(item.consumer),
      }));
      return {
        ...view,
        waiting: { ...waiting, items: waiting.items.map(nodeJson) },
        delayed: { ...delayed, items: delayed.items.map(nodeJson) },
        running: { ...running, items: runningItems },
        dead: { ...dead, items: dead.items.map(nodeJson) },
      };
    }
    default:
      return { ...view, contenders: view.contenders.map(nodeJson) };
  }
}

export const RecipeResponse = z.object({ recipe: Recipe.nullable() });

const inspect = route({
  operationId: "getRecipe",
  method: "GET",
  address: "/v1/recipes",
  takesNodePath: true,
  summary: "Describe a node as the service, election, lock, group, queue or cluster job whose layout it has",
  query: z.strictObject({
    ...consistencyParameters,
    limit: integerParameter(1, MAX_LISTED)
      .prefault(25)
      .describe("The most nodes in each list. Counts cover all nodes."),
  }),
  responses: {
    200: {
      doc: "recipe is null if the node is missing or unreadable, or has no known layout.",
      schema: RecipeResponse,
    },
  },
  run: ({ zk, path, query, walks, exchange }) =>
    walks.run(exchange, async () => {
      await syncIfRequested(zk, path, query);
      const reserveMemory = (bytes: number) => exchange.reserveMemory(bytes);
      reserveMemory(query.limit * (LISTED_NODE_BYTES + PATHS_PER_ROW * path.length));
      const view = await inspectNode({ zk: paced(zk), limit: query.limit, reserveMemory }, path);
      return jsonReply({ recipe: view && recipeJson(view) });
    }),
});

export const ServicesResponse = z.object({
  services: z.array(z.object({ path: z.string(), instances: z.int() })),
  isComplete: z
    .boolean()
    .describe("False if the subtree is too large to search completely, or the caller may not list a part of it."),
});

const services = route({
  operationId: "listServices",
  method: "GET",
  address: "/v1/services",
  takesNodePath: true,
  summary: "List the services that are registered for discovery in a subtree",
  query: z.strictObject(consistencyParameters),
  responses: {
    200: {
      doc: "Sorted by path.",
      schema: ServicesResponse,
    },
  },
  run: ({ zk, path, query, walks, exchange }) =>
    walks.run(exchange, async () => {
      await syncIfRequested(zk, path, query);
      const reserveMemory = (bytes: number) => exchange.reserveMemory(bytes);
      const found = await findRecipes({ zk: paced(zk), reserveMemory }, path);
      return jsonReply({ services: found.services, isComplete: found.isComplete });
    }),
});

const count = z.int().nullable();
const FoundContenders = z.object({
  path: z.string(),
  type: z.enum(["election", "lock", "semaphore"]),
  holders: z.int(),
  waiting: z.int(),
  holder: z.string().nullable().describe("The start of the data of the leader or first holder, if that is text."),
});

export const OverviewResponse = ServicesResponse.extend({
  queues: z.array(
    z.object({
      path: z.string(),
      items: count.describe("The items that are waiting, delayed or running. Each count is null if it is unknown."),
      running: count,
      dead: count,
      stalledMs,
    }),
  ),
  elections: z.array(FoundContenders),
  locks: z.array(FoundContenders).describe("The locks and semaphores that are held."),
  deadlocks: Deadlocks,
  groups: z.array(
    z.object({
      path: z.string(),
      members: z.int(),
      names: z.array(z.string()).describe("The names of up to 5 members, cut to 64 characters."),
    }),
  ),
  jobs: z.array(z.object({ path: z.string(), lastRunMs })),
});

const overview = route({
  operationId: "getOverview",
  method: "GET",
  address: "/v1/overview",
  takesNodePath: true,
  summary: "List the services, queues, elections, held locks, deadlocks, groups and cluster jobs in a subtree",
  query: z.strictObject(consistencyParameters),
  responses: { 200: { doc: "Each list is sorted by path.", schema: OverviewResponse } },
  run: ({ zk, path, query, walks, exchange }) =>
    walks.run(exchange, async () => {
      await syncIfRequested(zk, path, query);
      const reserveMemory = (bytes: number) => exchange.reserveMemory(bytes);
      const found = await findRecipes({ zk: paced(zk), reserveMemory, findsDeadlocks: true }, path);
      return jsonReply({ ...found, deadlocks: deadlocksJson(found.deadlocks) });
    }),
});

const redrive = route({
  operationId: "redriveDeadLetter",
  method: "POST",
  address: "/v1/redrive",
  takesNodePath: true,
  summary: "Move a dead letter back into the queue at this path",
  query: z.strictObject({
    name: z.string().regex(DEAD_LETTER_NAME, "expected a name such as dead-0000000003").describe("The dead letter."),
  }),
  responses: {
    204: {
      doc: "Moved, atomically. The item has no failed attempts. If the dead letter is invalid or does not fit the queue, the status is 409.",
    },
  },
  async run({ zk, path, query: { name }, accounts }) {
    if (await redriveDeadLetter(zk, { path, name }, { timeoutMs: accounts.requestTimeoutMs })) return { status: 204 };
    throw new Problem(404, `The queue ${path} has no dead letter ${name}. It may have been retried or deleted.`, {
      members: { code: "NONODE", path },
    });
  },
});

/** Routes that show nodes as the recipes that wrote them, for the console. */
export const recipeRoutes = [inspect, services, overview, redrive];
