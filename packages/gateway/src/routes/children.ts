import { NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { paced } from "@vivarium/client/internal";
import { Feature } from "@vivarium/core/protocol";
import { mapKeyOf } from "@vivarium/recipes/internal";
import { z } from "zod";
import { bytesOfNames } from "../name-window.ts";
import { dataJson, dataShape, lifetimeJson, lifetimeShape, StatSchema, statJson } from "../node-json.ts";
import { checkPath, childOf } from "../node-url.ts";
import { Problem } from "../problem.ts";
import { type JsonOf, jsonReply, type Reply } from "../reply.ts";
import { consistencyParameters, flag, integerParameter, route, syncIfRequested } from "../route.ts";
import { namesBelow } from "../walk.ts";
import { aclJson, Entry } from "./acls.ts";

/** A page ends once it holds this much znode data. */
const FULL_PAGE_BYTES = 1 << 20;
/** The number of znodes that are read concurrently. It bounds memory, because each read can return a megabyte. */
const MAX_CONCURRENT_READS = 16;
/** The maximum size of a page that includes more than names, or is in order of creation. */
const MAX_READS = 10_000;
/** The maximum size of any page. A response is encoded in one turn of the event loop. */
const MAX_NAMES = 100_000;
/** The memory of a Buffer besides its bytes. */
const BUFFER_OBJECT_BYTES = 128;

type Included = "stat" | "data" | "acl" | "lifetime";

const Child = z.object({
  name: z.string().describe("The path relative to the listed node."),
  stat: StatSchema.optional().describe("Omitted, like the data, if the caller may not read the node."),
  ...dataShape,
  acl: z.array(Entry).optional(),
  ...lifetimeShape,
});

export const ChildrenResponse = z.object({
  path: z.string(),
  children: z.array(Child),
  unreadable: z
    .array(z.string())
    .optional()
    .describe(
      "In a recursive listing, the names on this page whose children the caller may not list. Omitted if there are none.",
    ),
  next: z.string().optional().describe("The cursor for the next page. Omitted on the last page."),
});

const list = route({
  operationId: "listChildren",
  method: "GET",
  address: "/v1/children",
  takesNodePath: true,
  summary: "List the children or descendants of a node",
  query: z.strictObject({
    ...consistencyParameters,
    recursive: flag.default(false).describe("List all descendants, parents before their children."),
    order: z
      .enum(["name", "created"])
      .default("name")
      .describe(
        "With name, a page can require reading all names. With created, the oldest child comes first, a page costs only its own size, and children created after the first page are not listed. created needs Vivarium servers, and excludes recursive.",
      ),
    limit: integerParameter(1, 1_000_000)
      .prefault(1000)
      .describe(
        `The maximum page size. A page is shorter if its data is large, and has at most ${MAX_READS} entries, or ${MAX_NAMES} with include=names and order=name.`,
      ),
    after: z.string().default("").describe("The `next` value of the previous page."),
    include: z
      .enum(["names", "stat", "data", "acl", "lifetime"])
      .default("names")
      .describe(
        "stat adds each node's Stat. data adds the Stat and data. acl adds the Stat, data and ACL. lifetime adds all these and the lifetime, unless the server hides it, as Apache ZooKeeper does.",
      ),
  }),
  responses: {
    200: {
      doc: "One page.",
      headers: {
        "Zookeeper-Zxid":
          "The page reflects all transactions up to this one, which can be passed to /v1/events as `since`. With order=created, use the header of the first page.",
      },
      schema: ChildrenResponse,
    },
  },
  async run({ zk: client, path, query, walks, exchange }) {
    const zk = paced(client);
    const { limit, after, recursive, include } = query;
    if (recursive && query.order === "created") {
      throw new Problem(422, "order=created lists the children of one node only; omit either order or recursive");
    }
    await syncIfRequested(zk, path, query);
    const zxid = zk.session.lastZxid ?? 0;
    const reserveMemory = (bytes: number) => exchange.reserveMemory(bytes);
    if (query.order === "created") {
      const options = { after, limit: Math.min(limit, MAX_READS), include, reserveMemory };
      return pageOf(path, zxid, await pageByCreation(zk, path, options));
    }
    checkPath(`/${after}`, "The cursor in `after`");
    const unreadable = new Set<string>();
    const unreadableOf = (names: string[]) =>
      names.filter((name) => unreadable.size > 0 && unreadable.has(mapKeyOf(name)));
    const walk = {
      onUnreadable: (name: string) => unreadable.add(mapKeyOf(name)),
      reserveMemory,
      after: after === "" ? [] : after.split("/"),
      recursive,
      limit: Math.min(limit, include === "names" ? MAX_NAMES : MAX_READS),
    };
    const list = () => namesBelow(zk, path, walk);
    const { names, isLastPage } = await (recursive ? walks.run(exchange, list) : list());
    if (include === "names") {
      return pageOf(path, zxid, {
        children: names.map((name) => ({ name })),
        next: isLastPage ? undefined : names.at(-1),
        unreadable: unreadableOf(names),
      });
    }
    reserveMemory(bytesOfNames(names));
    let read = 0;
    const take = async (count: number) => {
      const batch = names.slice(read, read + count);
      read += batch.length;
      return batch;
    };
    const children = await readChildren(zk, path, take, { include, reserveMemory });
    return pageOf(path, zxid, {
      children,
      next: isLastPage && read === names.length ? undefined : names[read - 1],
      unreadable: unreadableOf(names.slice(0, read)),
    });
  },
});

/** Reads one page with the server's own cursor. */
async function pageByCreation(
  zk: ZooKeeper,
  path: string,
  { after, limit, include, reserveMemory }: Omit<ReadOptions, "include"> & CreationPage,
): Promise<Page> {
  const unsupported = () =>
    new Problem(501, "order=created needs Vivarium servers with extensionsEnabled=true; use order=name", {
      members: { code: "UNIMPLEMENTED" },
    });
  if (!(await zk.features()).includes(Feature.pagedChildren)) throw unsupported();
  // One more name shows whether this is the last page. Names are charged as they are taken, so no more are requested at a time.
  const pageSize = (include === "names" ? limit : Math.min(limit, MAX_CONCURRENT_READS)) + 1;
  const listing = zk.listChildren(path, { cursor: after === "" ? undefined : after, pageSize });
  const names = listing[Symbol.asyncIterator]();
  let remaining = limit;
  const take = async (count: number) => {
    const batch: string[] = [];
    for (; batch.length < count && remaining > 0; remaining--) {
      const { done, value } = await names.next();
      if (done === true) break;
      reserveMemory(bytesOfNames([value]));
      batch.push(value);
    }
    return batch;
  };
  const children =
    include === "names"
      ? (await take(limit)).map((name) => ({ name }))
      : await readChildren(zk, path, take, { include, reserveMemory });
  const { cursor } = listing;
  // The client has moved to a server without the feature, and has used getChildren.
  if (remaining < limit && cursor === undefined) throw unsupported();
  return { children, next: (await names.next()).done === true ? undefined : cursor };
}

interface Page {
  /** Each child is an object, or a Buffer with its JSON. */
  readonly children: readonly (JsonOf<typeof Child> | Buffer)[];
  readonly next: string | undefined;
  readonly unreadable?: readonly string[];
}

interface CreationPage {
  readonly after: string;
  readonly limit: number;
  readonly include: Included | "names";
}

/**
 * Builds the response for one page.
 * @param zxid the page reflects all transactions up to this one
 */
function pageOf(
  path: string,
  zxid: number,
  { children, next, unreadable = [] }: Page,
): Reply<JsonOf<typeof ChildrenResponse>> {
  const page = {
    path,
    // A Buffer is sent as the child that it encodes.
    children: children as readonly JsonOf<typeof Child>[],
    ...(unreadable.length > 0 && { unreadable }),
    ...(next === undefined ? {} : { next }),
  };
  return jsonReply(page, 200, { "zookeeper-zxid": String(zxid) });
}

interface ReadOptions {
  readonly include: Included;
  /** Charges memory to the request. Throws to abort it. */
  readonly reserveMemory: (bytes: number) => void;
}

/**
 * Reads znodes until the page is full. `take` returns up to `count` more names, and none at the end.
 *
 * Each child is encoded as soon as it arrives, so that its exact size is charged while the others are read.
 */
async function readChildren(
  zk: ZooKeeper,
  path: string,
  take: (count: number) => Promise<readonly string[]>,
  { include, reserveMemory }: ReadOptions,
): Promise<Buffer[]> {
  let dataBytes = 0;
  const encode = async (name: string): Promise<Buffer | undefined> => {
    const child = await readChild(zk, path, name, include);
    if (child === undefined) return undefined;
    const json = Buffer.from(JSON.stringify(child));
    reserveMemory(BUFFER_OBJECT_BYTES + json.length);
    if (include !== "stat") dataBytes += child.stat?.dataLength ?? 0;
    return json;
  };
  const children: Buffer[] = [];
  while (dataBytes < FULL_PAGE_BYTES) {
    const batch = await take(MAX_CONCURRENT_READS);
    if (batch.length === 0) break;
    for (const json of await Promise.all(batch.map(encode))) if (json !== undefined) children.push(json);
  }
  return children;
}

/** Reads one child. Returns undefined if it has been deleted, and only its name if the caller may not read it. */
async function readChild(
  zk: ZooKeeper,
  path: string,
  name: string,
  include: Included,
): Promise<z.infer<typeof Child> | undefined> {
  const child = childOf(path, name);
  try {
    if (include !== "stat") {
      const [{ data, stat }, aclResult, lifetime] = await Promise.all([
        zk.getData(child),
        include !== "data" && zk.getACL(child),
        include === "lifetime" && lifetimeJson(zk, child),
      ]);
      const acl = aclResult && { acl: aclJson(aclResult.acl) };
      return { name, stat: statJson(stat), ...dataJson(data), ...acl, ...lifetime };
    }
    const stat = await zk.exists(child);
    return stat === null ? undefined : { name, stat: statJson(stat) };
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    if (error instanceof NoAuthError) return { name };
    throw error;
  }
}

/** The route that lists children or descendants, with pagination. */
export const childRoutes = [list];
