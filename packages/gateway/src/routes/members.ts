/** Who belongs to the ensemble, changed while it runs. The leader judges it as it does any `reconfig`. */
import { BadArgumentsError, UnimplementedError } from "@vivarium/client";
import { z } from "zod";
import { Problem } from "../problem.ts";
import { jsonAnswer } from "../reply.ts";
import { route } from "../route.ts";

const change = route({
  method: "POST",
  address: "/v1/ensemble/members",
  summary: "Adds servers, removes some, or names the next leader",
  body: z.strictObject({
    joining: z.array(z.string()).default([]).describe("Lines such as server.4=host:2888:3888;2181."),
    leaving: z.array(z.int().min(0)).default([]).describe("Ids of servers."),
    leader: z.int().min(0).optional().describe("Id of the server that is to lead. Apache ZooKeeper refuses it."),
    version: z.int().min(0).optional().describe("Of the configuration that is meant. If there is another: 412."),
  }),
  answers: {
    200: {
      doc: "Changed. For those who may write /zookeeper/config.",
      schema: z.object({ version: z.number().nullable() }),
    },
  },
  async run({ zk, servers, body: { joining, leaving, leader, version } }) {
    try {
      const config = await zk.reconfig({
        ...(joining.length > 0 && { joining: joining.join(",") }),
        ...(leaving.length > 0 && { leaving: leaving.join(",") }),
        ...(leader !== undefined && { leader }),
        ...(version !== undefined && { fromConfig: version }),
      });
      return jsonAnswer({ version: config.version ?? null });
    } catch (error) {
      if (error instanceof UnimplementedError) throw new Problem(409, "A server that runs alone has no members.");
      if (!(error instanceof BadArgumentsError)) throw error;
      throw new Problem(422, `That makes no ensemble; the leader's log says why. ${error.message}`);
    } finally {
      servers.askAgain(zk);
    }
  },
});

export const memberRoutes = [change];
