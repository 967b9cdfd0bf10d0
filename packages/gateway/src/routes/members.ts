import { BadArgumentsError, ConnectionLossError, UnimplementedError } from "@vivarium/client";
import { z } from "zod";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { route } from "../route.ts";
import { stoppingEarly } from "../validation.ts";

const change = route({
  operationId: "reconfigure",
  method: "POST",
  address: "/v1/ensemble/members",
  summary: "Add or remove servers, or transfer leadership",
  body: z.strictObject({
    joining: stoppingEarly(z.array(z.string().min(1)))
      .default([])
      .describe("Server specifications, such as server.4=host:2888:3888;2181. A TLS port follows a second ;."),
    leaving: stoppingEarly(z.array(z.int().min(0)))
      .default([])
      .describe("The IDs of the servers to remove."),
    leader: z.int().min(0).optional().describe("The ID of the new leader. Not supported by Apache ZooKeeper."),
    version: z.int().min(0).optional().describe("The expected config version. A mismatch fails with 412."),
  }),
  responses: {
    200: {
      doc: "Reconfigured. Requires the write permission on /zookeeper/config.",
      schema: z.object({ version: z.number().nullable() }),
    },
  },
  async run({ zk, servers, transferLeadership, body: { joining, leaving, leader, version } }) {
    const condition = version === undefined ? {} : { fromConfig: version };
    const isOnlyTransfer = leader !== undefined && joining.length + leaving.length === 0;
    const reconfigure = async () => {
      if (transferLeadership !== undefined && isOnlyTransfer) {
        // This read fails if the servers refuse the caller's own session.
        await zk.getConfig();
        return transferLeadership({ leader, ...condition });
      }
      return zk.reconfig({
        ...(joining.length > 0 && { joining: joining.join(",") }),
        ...(leaving.length > 0 && { leaving: leaving.join(",") }),
        ...(leader !== undefined && { leader }),
        ...condition,
      });
    };
    try {
      const config = await reconfigure().catch(async (error) => {
        // A leader that steps down closes its client connections, possibly before it has responded.
        if (!(error instanceof ConnectionLossError) || !isOnlyTransfer) throw error;
        const current = await zk.getConfig();
        servers.invalidate(zk);
        const view = await servers.view(zk);
        if (view.servers.some(({ id, state }) => id === leader && state === "leader")) return current;
        throw error;
      });
      return jsonReply({ version: config.version ?? null });
    } catch (error) {
      if (error instanceof UnimplementedError) throw new Problem(409, "A standalone server cannot be reconfigured.");
      if (!(error instanceof BadArgumentsError)) throw error;
      if (isOnlyTransfer) {
        const advice =
          "Choose a voting member. Apache ZooKeeper cannot transfer leadership: restart its leader instead.";
        throw new Problem(422, `Server ${leader} cannot be made the leader. ${advice}`);
      }
      throw new Problem(422, `The new membership is invalid; see the leader's log for the reason. ${error.message}`);
    } finally {
      servers.invalidate(zk);
    }
  },
});

/** The route for dynamic reconfiguration. The leader validates and authorizes it like any other `reconfig`. */
export const memberRoutes = [change];
