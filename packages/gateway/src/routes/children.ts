/** What is below a node, a page at a time. */

import { NoAuthError, NoNodeError, type ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import { childOf } from "../node-address.ts";
import { dataJson, dataShape, StatSchema, statJson } from "../node-json.ts";
import { jsonAnswer, type Reply } from "../reply.ts";
import { consistency, flag, readAs, route, wholeNumber } from "../route.ts";
import { bytesOfNames, namesBelow } from "../walk.ts";
import { aclJson, Entry } from "./acls.ts";

/** Data on one page, after which no further nodes are read for it. */
const FULL_PAGE_BYTES = 1 << 20;
/** Each may have a megabyte. */
const READS_AT_ONCE = 16;
/** After which a page ends that tells more than names. */
const MAX_READS = 10_000;

type Included = "stat" | "data" | "acl";

const Child = z.object({
  name: z.string().describe("Its path from the node that was asked for."),
  stat: StatSchema.optional().describe("Missing, as the data, for a node that you may not read."),
  ...dataShape,
  acl: z.array(Entry).optional(),
});

const list = route({
  method: "GET",
  address: "/v1/children",
  ofNode: true,
  summary: "Names of a node's children, or of all below it",
  query: z.strictObject({
    consistency,
    recursive: flag.default(false).describe("true: all below the node, parents before their children."),
    limit: wholeNumber(1, 1_000_000)
      .default(1000)
      .describe(`Names on one page; fewer when their data is much, and at most ${MAX_READS} with their Stat or data.`),
    after: z.string().default("").describe("The `next` of the page before."),
    include: z
      .enum(["names", "stat", "data", "acl"])
      .default("names")
      .describe("stat: the Stat of each, too. data: that and the data. acl: these and the ACL."),
  }),
  answers: {
    200: {
      doc: "In the order of their names. It has all that had happened by Zookeeper-Zxid, with which /v1/events goes on.",
      schema: z.object({
        path: z.string(),
        children: z.array(Child),
        next: z.string().optional().describe("Where the next page begins; missing on the last one."),
      }),
    },
  },
  async run({ zk, path, query, walks, exchange }) {
    const { limit, after, recursive, include } = query;
    const zxid = zk.session.lastZxid ?? 0;
    const hold = (bytes: number) => exchange.hold(bytes);
    const walk = {
      hold,
      after: after === "" ? [] : after.split("/"),
      recursive,
      limit: include === "names" ? limit : Math.min(limit, MAX_READS),
    };
    const list = () => readAs({ zk, path }, query.consistency, () => namesBelow(zk, path, walk));
    const { names, isAll } = await (recursive ? walks.run(exchange, list) : list());
    if (include === "names") {
      return pageOf(path, zxid, {
        children: names.map((name) => ({ name })),
        next: isAll ? undefined : names.at(-1),
      });
    }
    hold(bytesOfNames(names));
    const { children, read } = await described(zk, path, names, { include, hold });
    return pageOf(path, zxid, { children, next: isAll && read === names.length ? undefined : names[read - 1] });
  },
});

/** @param zxid that all of it is at least as new as */
function pageOf(
  path: string,
  zxid: number,
  { children, next }: { children: readonly object[]; next: string | undefined },
): Reply {
  const page = { path, children, ...(next === undefined ? {} : { next }) };
  return jsonAnswer(page, 200, { "zookeeper-zxid": String(zxid) });
}

interface Reading {
  readonly include: Included;
  /** Counts memory that the page holds. It throws to end the request. */
  readonly hold: (bytes: number) => void;
}

/** The objects of a child with its Stat, and those of one ACL entry. */
const CHILD_BYTES = 256;
const ACL_ENTRY_BYTES = 96;

function bytesOfChild({ text = "", base64 = "", acl = [] }: z.infer<typeof Child>): number {
  return acl.reduce((sum, { id }) => sum + ACL_ENTRY_BYTES + id.length, CHILD_BYTES + text.length + base64.length);
}

/** Reads nodes until the page is full. `read` is how many of the names that took. */
async function described(zk: ZooKeeper, path: string, names: readonly string[], { include, hold }: Reading) {
  const describe = async (name: string) => {
    const child = await describedChild(zk, path, name, include);
    if (child !== undefined) hold(bytesOfChild(child));
    return child;
  };
  const children: object[] = [];
  let read = 0;
  for (let sizeBytes = 0; read < names.length && sizeBytes < FULL_PAGE_BYTES; ) {
    const some = names.slice(read, read + READS_AT_ONCE);
    read += some.length;
    for (const child of await Promise.all(some.map(describe))) {
      if (child === undefined) continue;
      children.push(child);
      if (include !== "stat") sizeBytes += child.stat?.dataLength ?? 0;
    }
  }
  return { children, read };
}

/** Undefined for one that has gone since; of one that is not for this reader there is only its name. */
async function describedChild(
  zk: ZooKeeper,
  path: string,
  name: string,
  include: Included,
): Promise<z.infer<typeof Child> | undefined> {
  const child = childOf(path, name);
  try {
    if (include !== "stat") {
      const [{ data, stat }, rights] = await Promise.all([zk.getData(child), include === "acl" && zk.getACL(child)]);
      return { name, stat: statJson(stat), ...dataJson(data), ...(rights && { acl: aclJson(rights.acl) }) };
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
