/** A node at its address: the body is its data, byte for byte. */

import { type CreateResult, NoNodeError } from "@vivarium/client";
import { z } from "zod";
import { ifAbsent, ifMatches, isKnown, wantsNone } from "../conditions.ts";
import { addressOf, childOf, NODE_PATH } from "../node-address.ts";
import { dataJson, etagOf, statHeaders, statJson, statText } from "../node-json.ts";
import { Problem } from "../problem.ts";
import type { Reply } from "../reply.ts";
import { bytesRoute, consistency, flag, readAs, route, wholeNumber } from "../route.ts";
import { kind, MAX_TTL_MS, modeOf } from "./node-modes.ts";

const address = "/v1/nodes";
const ifMatch = {
  doc: "The ETag that the node must have, or * for any. If it has another: 412, with what there is.",
  pattern: '^("\\d+\\.\\d+"|\\*)$',
};
const makes = {
  kind,
  ttlMs: wholeNumber(1, MAX_TTL_MS)
    .optional()
    .describe("Milliseconds without change and children after which a new persistent node goes."),
  parents: flag.default(false).describe("true: missing parents are made, too."),
};

const read = route({
  method: "GET",
  address,
  ofNode: true,
  summary: "Data and Stat of a node",
  query: z.strictObject({ consistency }),
  headers: {
    Accept: {
      doc: "application/json: path, stat, and the data as text or base64. Anything else: the bytes as they are.",
    },
    "If-None-Match": { doc: "The ETag of what the reader has. If that is still so: 304." },
  },
  answers: {
    200: { doc: "The data; ETag and Znode-Stat describe it.", contentType: "application/octet-stream" },
    304: { doc: "Unchanged." },
  },
  async run({ zk, path, query, header }) {
    const { data, stat } = await readAs({ zk, path }, query.consistency, () => zk.getData(path));
    const wantsJson = header("accept")?.includes("application/json") === true;
    const headers = {
      "content-type": wantsJson ? "application/json" : "application/octet-stream",
      etag: etagOf(stat),
      "znode-stat": statText(stat),
      "cache-control": "no-cache",
      vary: "accept",
    };
    if (isKnown(header("if-none-match"), stat)) return { status: 304, headers };
    const body = wantsJson ? JSON.stringify({ path, stat: statJson(stat), ...dataJson(data) }) : data;
    return { status: 200, headers, body };
  },
});

const write = bytesRoute({
  method: "PUT",
  address,
  ofNode: true,
  summary: "Sets a node's data; makes the node if there is none",
  query: z.strictObject(makes),
  headers: {
    "If-Match": ifMatch,
    "If-None-Match": { doc: "*: only makes the node. If there is one: 412.", pattern: "^\\*$" },
  },
  answers: { 201: { doc: "Made." }, 204: { doc: "Set." } },
  async run({ zk, path, query, body, header, session }) {
    const ifMatch = header("if-match");
    if (ifMatch !== undefined) {
      const stat = await ifMatches({ zk, path, ifMatch }, (version) => zk.setData(path, body, { version }));
      return { status: 204, headers: statHeaders(stat) };
    }
    const options = {
      ...modeOf(query.kind, { ...query, inSession: session !== undefined }),
      makeParents: query.parents,
    };
    if (wantsNone(header("if-none-match"))) {
      return made(await ifAbsent(zk, path, () => zk.create(path, body, options)));
    }
    try {
      // This first: who may write a node need not be allowed to make one beside it.
      return { status: 204, headers: statHeaders(await zk.setData(path, body)) };
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
    }
    const result = await zk.create(path, body, { ...options, orSet: true });
    const isNew = result.stat.version === 0 && result.stat.mzxid === result.stat.czxid;
    return isNew ? made(result) : { status: 204, headers: statHeaders(result.stat) };
  },
});

const append = bytesRoute({
  method: "POST",
  address,
  ofNode: true,
  summary: "Makes a child whose name ends in the next number",
  query: z.strictObject({
    prefix: z.string().meta({ pattern: NODE_PATH.prefix }).default("").describe("What its name begins with."),
    ...makes,
  }),
  answers: { 201: { doc: "Made; Location is its address." } },
  async run({ zk, path, query, body, session }) {
    const options = {
      ...modeOf(query.kind, { ...query, inSession: session !== undefined, isNumbered: true }),
      makeParents: query.parents,
    };
    return made(await zk.create(childOf(path, query.prefix), body, options));
  },
});

const remove = route({
  method: "DELETE",
  address,
  ofNode: true,
  summary: "Deletes a node",
  query: z.strictObject({ recursive: flag.default(false).describe("true: with all below it; none is no error.") }),
  headers: { "If-Match": ifMatch },
  answers: { 204: { doc: "Deleted." } },
  async run({ zk, path, query, header, walks, exchange }) {
    const ifMatch = header("if-match");
    if (query.recursive) {
      if (path === "/") throw new Problem(400, "The root cannot be deleted. Name what is to go.");
      if (ifMatch !== undefined) {
        throw new Problem(422, "Recursive deletes take several steps, so that If-Match cannot hold for them.");
      }
      await walks.run(exchange, () => zk.deleteSubtree(path));
    } else {
      await ifMatches({ zk, path, ifMatch }, (version) => zk.delete(path, { version }));
    }
    return { status: 204 };
  },
});

function made({ path, stat }: CreateResult): Reply {
  return { status: 201, headers: { location: addressOf(address, path), ...statHeaders(stat) } };
}

export const nodeRoutes = [read, write, append, remove];
