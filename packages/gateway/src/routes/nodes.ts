import { type CreateResult, NodeExistsError, NoNodeError, type Stat, type ZooKeeper } from "@vivarium/client";
import { QUOTA_PATH } from "@vivarium/core/protocol";
import { z } from "zod";
import { ifAbsent, ifMatches, isCreateOnly, matchesEtag } from "../conditions.ts";
import { dataJson, etagOf, lifetimeJson, NodeResponse, statHeaders, statJson, statText } from "../node-json.ts";
import { childOf, NODE_PATH, nodeUrl, reserveForParents } from "../node-url.ts";
import { Problem } from "../problem.ts";
import type { Reply } from "../reply.ts";
import {
  bytesRoute,
  consistencyOf,
  consistencyParameters,
  flag,
  integerParameter,
  route,
  sessionHeader,
} from "../route.ts";
import { kind, MAX_TTL_MS, modeOf } from "./node-modes.ts";

const address = "/v1/nodes";
const ifMatch = {
  doc: "The expected ETag of the node, or * for any. If the data has changed since, the write fails with 412 and returns the current Stat.",
  pattern: '^("\\d+\\.\\d+(\\.[0-9a-f]+)?"|\\*)$',
};
const statHeaderDocs = {
  ETag: "The value for If-Match or If-None-Match.",
  "Znode-Stat": "The node's Stat as a structured-field dictionary (RFC 9651).",
};
const created = { doc: "Created.", headers: { Location: "The URL of the new node.", ...statHeaderDocs } };
const createParameters = {
  kind,
  ttlMs: integerParameter(1, MAX_TTL_MS)
    .optional()
    .describe(
      "Time to live of a new persistent node: without children, it is deleted after this many milliseconds without a change.",
    ),
  parents: flag.default(false).describe("Create missing parents."),
};

const read = route({
  operationId: "getNode",
  method: "GET",
  address,
  takesNodePath: true,
  summary: "Get the data and Stat of a node",
  query: z.strictObject({
    ...consistencyParameters,
    lifetime: flag
      .default(false)
      .describe("Return JSON that includes the lifetime, unless the server hides it, as Apache ZooKeeper does."),
  }),
  headers: {
    Accept: {
      doc: "application/json returns the path, the Stat, and the data as text or base64. Any other type returns the raw data.",
    },
    "If-None-Match": { doc: "The ETag of a cached copy. If it is still current, the status is 304." },
  },
  responses: {
    200: {
      doc: "The raw data, or JSON with Accept: application/json or lifetime=true.",
      isBytes: true,
      schema: NodeResponse,
      headers: statHeaderDocs,
    },
    304: { doc: "Unchanged.", headers: statHeaderDocs },
  },
  async run({ zk, path, query, header }) {
    const { data, stat } = await zk.getData(path, consistencyOf(query));
    const lifetime = query.lifetime ? await lifetimeJson(zk, path) : undefined;
    const wantsJson = query.lifetime || header("accept")?.includes("application/json") === true;
    // The server updates the usage of a quota without changing the Stat.
    const usage = path.startsWith(QUOTA_PATH) ? (data?.toString("latin1") ?? "") : "";
    const headers = {
      "content-type": wantsJson ? "application/json" : "application/octet-stream",
      etag: etagOf(stat, wantsJson ? `json ${usage}${lifetime ? " lifetime" : ""}` : usage),
      "znode-stat": statText(stat),
      "cache-control": "no-cache",
      vary: "accept",
    };
    if (matchesEtag(header("if-none-match"), headers.etag)) return { status: 304, headers };
    if (!wantsJson) return { status: 200, headers, body: data };
    return { status: 200, headers, json: { path, stat: statJson(stat), ...dataJson(data), ...lifetime } };
  },
});

const write = bytesRoute({
  operationId: "putNode",
  method: "PUT",
  address,
  takesNodePath: true,
  summary: "Set the data of a node, creating the node if necessary",
  query: z.strictObject({
    ...createParameters,
    kind: kind.unwrap().optional().describe(`${kind.description} A new node is persistent by default.`),
  }),
  headers: {
    "If-Match": ifMatch,
    "If-None-Match": { doc: "With *, only create the node. If it exists, the status is 412.", pattern: "^\\*$" },
    ...sessionHeader,
  },
  responses: {
    201: created,
    204: {
      doc: "Updated. The status is 409 instead with ttlMs or kind=container, with kind=persistent if the node is ephemeral, and with kind=ephemeral unless the session owns the node.",
      headers: statHeaderDocs,
    },
  },
  async run({ zk, path, query, body, header, session, exchange }) {
    const ifMatch = header("if-match");
    const mustBeAbsent = isCreateOnly(header("if-none-match"));
    const options = {
      ...modeOf(query.kind ?? "persistent", { ...query, inSession: session !== undefined }),
      makeParents: query.parents,
    };
    const hasMode = query.kind !== undefined || query.ttlMs !== undefined;
    const update = async (version = -1): Promise<Reply<never>> => {
      const setData = () => zk.setData(path, body, { version });
      const stat = await (hasMode
        ? ifKindMatches({ zk, path, kind: query.kind, ttlMs: query.ttlMs }, setData)
        : setData());
      return { status: 204, headers: statHeaders(stat) };
    };
    if (ifMatch !== undefined) {
      if (mustBeAbsent) throw new Problem(412, "If-Match and If-None-Match cannot both hold. Send only one of them.");
      return ifMatches({ zk, path, ifMatch }, update);
    }
    if (query.parents) reserveForParents(path, exchange);
    const create = async () => createdReply(await zk.create(path, body, options));
    if (mustBeAbsent) return ifAbsent(zk, path, create);
    if (hasMode) {
      // An update does not need the create permission on the parent.
      if (query.kind === "persistent" && (await zk.exists(path)) !== null) return update();
      return create().catch((error) => {
        if (!(error instanceof NodeExistsError)) throw error;
        return update();
      });
    }
    try {
      // Try the update first, because it does not need the create permission on the parent.
      return await update();
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
    }
    const result = await zk.create(path, body, { ...options, orSet: true });
    const isNew = result.stat.version === 0 && result.stat.mzxid === result.stat.czxid;
    return isNew ? createdReply(result) : { status: 204, headers: statHeaders(result.stat) };
  },
});

/**
 * Updates an existing znode only if its owner matches the requested kind. A Stat shows the owner of an ephemeral
 * node, but does not tell persistent, container and TTL nodes apart.
 * @throws Problem 409
 */
async function ifKindMatches(
  { zk, path, kind, ttlMs }: { zk: ZooKeeper; path: string; kind: string | undefined; ttlMs: number | undefined },
  setData: () => Promise<Stat>,
): Promise<Stat> {
  const conflict = (detail: string) =>
    new Problem(409, `Node ${path} ${detail}`, { members: { code: "NODEEXISTS", path } });
  if (kind === "container" || ttlMs !== undefined) {
    throw conflict(
      "can get a kind or TTL only when it is created. Omit kind and ttlMs to set its data, or delete it first.",
    );
  }
  const owner = kind === "ephemeral" ? zk.session.id : 0n;
  const expected = kind === "ephemeral" ? "an ephemeral node of this session" : "a persistent node";
  if ((await zk.exists(path))?.ephemeralOwner !== owner) {
    throw conflict(`is not ${expected}. Delete it first, or retry after its session has ended.`);
  }
  const stat = await setData();
  if (stat.ephemeralOwner !== owner) {
    throw conflict(`was recreated by another client meanwhile. Its data was set, but it is not ${expected}.`);
  }
  return stat;
}

const append = bytesRoute({
  operationId: "createSequentialNode",
  method: "POST",
  address,
  takesNodePath: true,
  summary: "Create a sequential child",
  query: z.strictObject({
    prefix: z
      .string()
      .refine((prefix) => !prefix.includes("/"), "must not contain a slash; put the parent in the path")
      .meta({ pattern: NODE_PATH.prefix })
      .default("")
      .describe("The part of the name before the sequence number."),
    ...createParameters,
  }),
  headers: sessionHeader,
  responses: { 201: created },
  async run({ zk, path, query, body, session, exchange }) {
    const pathPrefix = childOf(path, query.prefix);
    if (query.parents) reserveForParents(pathPrefix, exchange);
    const options = {
      ...modeOf(query.kind, { ...query, inSession: session !== undefined, isSequential: true }),
      makeParents: query.parents,
    };
    return createdReply(await zk.create(pathPrefix, body, options));
  },
});

const remove = route({
  operationId: "deleteNode",
  method: "DELETE",
  address,
  takesNodePath: true,
  summary: "Delete a node",
  query: z.strictObject({
    recursive: flag.default(false).describe("Also delete all descendants. A missing node is not an error."),
  }),
  headers: { "If-Match": ifMatch },
  responses: { 204: { doc: "Deleted." } },
  async run({ zk, path, query, header, walks, exchange }) {
    const ifMatch = header("if-match");
    if (query.recursive) {
      if (path === "/") throw new Problem(400, "The root cannot be deleted. Specify a node below it.");
      if (ifMatch !== undefined) {
        throw new Problem(422, "If-Match cannot be used with a recursive delete, because that is not atomic.");
      }
      await walks.run(exchange, () => zk.deleteSubtree(path));
    } else {
      await ifMatches({ zk, path, ifMatch }, (version) => zk.delete(path, { version }));
    }
    return { status: 204 };
  },
});

function createdReply({ path, stat }: CreateResult): Reply<never> {
  return { status: 201, headers: { location: nodeUrl(address, path), ...statHeaders(stat) } };
}

/** Routes that read, write, create and delete a znode. The HTTP body is the znode's data. */
export const nodeRoutes = [read, write, append, remove];
