/** What became of a node: who changed it, when, from what to what, as far back as a server's logs reach. */
import { NoNodeError } from "@vivarium/client";
import { z } from "zod";
import { guestOf } from "../port/callers.ts";
import { jsonAnswer } from "../reply.ts";
import { route } from "../route.ts";

const Value = z.object({ data: z.string().nullable(), encoding: z.literal("base64").optional() });

const history = route({
  method: "GET",
  address: "/v1/history",
  ofNode: true,
  summary: "Who changed a node, when, from what to what",
  answers: {
    200: {
      doc: "Oldest first; the newest 200. Only changes that the ACL at their time let you read.",
      schema: z.object({
        path: z.string(),
        changes: z.array(
          z.object({
            time: z.string(),
            zxid: z.string(),
            what: z.enum(["created", "changed", "acl", "deleted"]),
            session: z.string().describe("Of the client that did it."),
            server: z.int().describe("At which that session began."),
            before: Value.optional().describe("Missing: nobody knows any more."),
            after: Value,
            acl: z.array(z.string()).optional(),
            byItsSessionsEnd: z.boolean(),
          }),
        ),
        problems: z.array(z.string()).describe("Logs that are damaged, which may hide changes."),
      }),
    },
  },
  async run({ zk, path, servers, admin, authorization, caller, logReads, exchange }) {
    // A node that the caller may not read now has no history for it. The server authorizes each entry.
    await zk.getData(path).catch((error) => {
      if (!(error instanceof NoNodeError)) throw error;
    });
    const query = { path: servers.there(path) };
    const { changes, problems } = await logReads.run(exchange, () =>
      admin.ask({ method: "GET", command: "history", query, authorization, caller: guestOf(caller) }),
    );
    return jsonAnswer({ path, changes, problems });
  },
});

export const historyRoutes = [history];
