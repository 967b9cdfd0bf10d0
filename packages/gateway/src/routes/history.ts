import { NoNodeError } from "@vivarium/client";
import { z } from "zod";
import { originOf } from "../http/callers.ts";
import { type JsonOf, jsonReply } from "../reply.ts";
import { route } from "../route.ts";

const Value = z.object({ data: z.string().nullable(), encoding: z.literal("base64").optional() });

export const HistoryResponse = z.object({
  path: z.string(),
  changes: z.array(
    z.object({
      time: z.string(),
      zxid: z.string(),
      what: z.enum(["created", "changed", "acl", "deleted"]),
      session: z.string().describe("The session that made the change."),
      server: z.int().describe("The ID of the server that created the session."),
      before: Value.optional().describe("Omitted if the previous data is no longer in the logs."),
      after: Value,
      acl: z.array(z.string()).optional().describe("The ACL that the change set, or the last ACL of a deleted node."),
      bySessionClose: z.boolean(),
      kind: z
        .enum(["persistent", "ephemeral", "container", "ttl"])
        .optional()
        .describe("The kind of a deleted node, if the logs or snapshots show it."),
      ttlMs: z.int().optional().describe("The TTL of a deleted TTL node."),
    }),
  ),
  problems: z.array(z.string()).describe("Corrupt logs, which may hide changes."),
});

const history = route({
  operationId: "getHistory",
  method: "GET",
  address: "/v1/history",
  takesNodePath: true,
  summary: "Get the change history of a node",
  responses: {
    200: {
      doc: "The latest 200 changes, oldest first. Includes only changes that the ACL at the time allowed the caller to read.",
      schema: HistoryResponse,
    },
  },
  async run({ zk, path, servers, admin, authorization, caller, logReads, exchange }) {
    // The caller must be allowed to read the znode now. The server also authorizes each entry.
    await zk.getData(path).catch((error) => {
      if (!(error instanceof NoNodeError)) throw error;
    });
    const query = { path: servers.toServerPath(path) };
    const result = await logReads.run(exchange, () =>
      admin.run({ method: "GET", command: "history", query, authorization, caller: originOf(caller) }),
    );
    const { changes, problems } = result as JsonOf<typeof HistoryResponse>;
    return jsonReply({ path, changes, problems });
  },
});

/** The route that returns the change history of a znode from a server's transaction logs. */
export const historyRoutes = [history];
