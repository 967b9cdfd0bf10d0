import { z } from "zod";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { route } from "../route.ts";

/** How long to wait for a connecting session. It is below the default probe timeout of Kubernetes, one second. */
const CONNECT_TIMEOUT_MS = 800;

export const health = route({
  operationId: "getHealth",
  method: "GET",
  address: "/healthz",
  isStatus: true,
  summary: "Check that the gateway is connected to a server",
  responses: {
    200: {
      doc: "The gateway is connected. Otherwise the status is 503. No credentials are required.",
      schema: z.object({ ok: z.literal(true) }),
    },
  },
  async run({ zk }) {
    // A server that rejects the session's identity is reachable, so that counts as healthy.
    const isConnected = await zk.connected({ timeoutMs: CONNECT_TIMEOUT_MS }).then(
      () => true,
      () => zk.state === "authFailed",
    );
    if (isConnected) return jsonReply({ ok: true as const });
    const detail = "The gateway is not connected to a server. Check that the servers are running and have a quorum.";
    throw new Problem(503, detail, { members: { ok: false }, headers: { "retry-after": "1" } });
  },
});
