/** The route that lists children or descendants, with pagination. */

import { NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import { dataJson, dataShape, StatSchema, statJson } from "../node-json.ts";
import { childOf } from "../node-url.ts";
import { jsonReply, type Reply } from "../reply.ts";
import { consistencyParameters, flag, integerParameter, route, syncIfRequested } from "../route.ts";
import { bytesOfNames, namesBelow } from "../walk.ts";
import { aclJson, Entry } from "./acls.ts";

/** A page ends once it holds this much znode data. */
const FULL_PAGE_BYTES = 1 << 20;
/** The number of znodes that are read concurrently. It bounds memory, because each read can return a megabyte. */
const MAX_CONCURRENT_READS = 16;
/** The maximum size of a page that includes more than names. */
const MAX_READS = 10_000;

type Included = "stat" | "data" | "acl";

const Child = z.object({
  name: z.string().describe("The path relative to the listed node."),
  stat: StatSchema.optional().describe("Omitted, like the data, if the caller may not read the node."),
  ...dataShape,
  acl: z.array(Entry).optional(),
});

const list = route({
  method: "GET",
  address: "/v1/children",
  takesNodePath: true,
  summary: "List the children or descendants of a node",
  query: z.strictObject({
    ...consistencyParameters,
    recursive: flag.default(false).describe("List all descendants, parents before their children."),
    limit: integerParameter(1, 1_000_000)
      .default(1000)
      .describe(
        `The maximum page size. A page is shorter if its data is large, and has at most ${MAX_READS} entries unless include=names.`,
      ),
    after: z.string().default("").describe("The `next` value of the previous page."),
    include: z
      .enum(["names", "stat", "data", "acl"])
      .default("names")
      .describe("stat adds each node's Stat. data adds the Stat and data. acl adds the Stat, data and ACL."),
  }),
  responses: {
    200: {
      doc: "Sorted by name. The page reflects all transactions up to the Zookeeper-Zxid header, which can be passed to /v1/events as `since`.",
      schema: z.object({
        path: z.string(),
        children: z.array(Child),
        next: z.string().optional().describe("The cursor for the next page. Omitted on the last page."),
      }),
    },
  },
  async run({ zk, path, query, walks, exchange }) {
    const { limit, after, recursive, include } = query;
    await syncIfRequested(zk, path, query);
    const zxid = zk.session.lastZxid ?? 0;
    const reserveMemory = (bytes: number) => exchange.reserveMemory(bytes);
    const walk = {
      reserveMemory,
      after: after === "" ? [] : after.split("/"),
      recursive,
      limit: include === "names" ? limit : Math.min(limit, MAX_READS),
    };
    const list = () => namesBelow(zk, path, walk);
    const { names, isLastPage } = await (recursive ? walks.run(exchange, list) : list());
    if (include === "names") {
      return pageOf(path, zxid, {
        children: names.map((name) => ({ name })),
        next: isLastPage ? undefined : names.at(-1),
      });
    }
    reserveMemory(bytesOfNames(names));
    const { children, read } = await readChildren(zk, path, names, { include, reserveMemory });
    return pageOf(path, zxid, { children, next: isLastPage && read === names.length ? undefined : names[read - 1] });
  },
});

/**
 * Builds the response for one page.
 * @param zxid the page reflects all transactions up to this one
 */
function pageOf(
  path: string,
  zxid: number,
  { children, next }: { children: readonly object[]; next: string | undefined },
): Reply {
  const page = { path, children, ...(next === undefined ? {} : { next }) };
  return jsonReply(page, 200, { "zookeeper-zxid": String(zxid) });
}

interface ReadOptions {
  readonly include: Included;
  /** Charges memory to the request. Throws to abort it. */
  readonly reserveMemory: (bytes: number) => void;
}

/** Estimated memory of a child with its Stat, and of one ACL entry. */
const CHILD_BYTES = 256;
const ACL_ENTRY_BYTES = 96;

function bytesOfChild({ text = "", base64 = "", acl = [] }: z.infer<typeof Child>): number {
  return acl.reduce((sum, { id }) => sum + ACL_ENTRY_BYTES + id.length, CHILD_BYTES + text.length + base64.length);
}

/** Reads znodes until the page is full. `read` is the number of names consumed. */
async function readChildren(
  zk: ZooKeeper,
  path: string,
  names: readonly string[],
  { include, reserveMemory }: ReadOptions,
) {
  const describe = async (name: string) => {
    const child = await readChild(zk, path, name, include);
    if (child !== undefined) reserveMemory(bytesOfChild(child));
    return child;
  };
  const children: object[] = [];
  let read = 0;
  for (let sizeBytes = 0; read < names.length && sizeBytes < FULL_PAGE_BYTES; ) {
    const batch = names.slice(read, read + MAX_CONCURRENT_READS);
    read += batch.length;
    for (const child of await Promise.all(batch.map(describe))) {
      if (child === undefined) continue;
      children.push(child);
      if (include !== "stat") sizeBytes += child.stat?.dataLength ?? 0;
    }
  }
  return { children, read };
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
      const [{ data, stat }, aclResult] = await Promise.all([zk.getData(child), include === "acl" && zk.getACL(child)]);
      return { name, stat: statJson(stat), ...dataJson(data), ...(aclResult && { acl: aclJson(aclResult.acl) }) };
    }
    const stat = await zk.exists(child);
    return stat === null ? undefined : { name, stat: statJson(stat) };
  } catch (error) {
    if (error instanceof NoNodeError) return undefined;
    if (error instanceof NoAuthError) return { name };
    throw error;
  }
}

export const childRoutes = [list];
