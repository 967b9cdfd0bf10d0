import { z } from "zod";
import { checkAdmitted } from "../accounts.ts";
import { sessionExpired } from "../gateway-sessions.ts";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { route } from "../route.ts";

const address = "/v1/sessions";
const Session = z.object({
  id: z.string().describe("The value for the Zookeeper-Session header. Keep it secret: it grants use of the session."),
  timeoutMs: z.int(),
});

const open = route({
  operationId: "openSession",
  method: "POST",
  address,
  summary: "Open a session for ephemeral nodes and locks",
  body: z.strictObject({
    timeoutMs: z
      .int()
      .min(1000)
      .max(3_600_000)
      .default(30_000)
      .describe("The session expires after this long without a heartbeat."),
  }),
  responses: { 201: { doc: "Opened.", schema: Session, headers: { Location: "The URL of the session." } } },
  async run({ body: { timeoutMs }, sessions, accounts, authorization, caller, exchange }) {
    const { id } = await sessions.open(
      exchange.client,
      () => accounts.openDedicated(authorization, caller, timeoutMs),
      timeoutMs,
    );
    return jsonReply({ id, timeoutMs }, 201, { location: `${address}/${id}` });
  },
});

const heartbeat = route({
  operationId: "extendSession",
  method: "PUT",
  address: `${address}/{id}`,
  summary: "Send a heartbeat, which extends the session by timeoutMs",
  responses: { 204: { doc: "Extended. The status is 409 if the session was extended, but has lost a lock." } },
  async run({ parameter, sessions }) {
    if (!sessions.heartbeat(parameter("id"))) throw sessionExpired();
    for (const [path, lock] of sessions.find(parameter("id"))?.locks ?? []) {
      // A lock that is being released is not held either, but its signal is not aborted.
      if (lock.isHeld || !lock.signal.aborted) continue;
      throw new Problem(409, `This session has lost the lock ${path}. Stop the work, and then release the lock.`, {
        members: { code: "LOST", path },
      });
    }
    return { status: 204 };
  },
});

const close = route({
  operationId: "closeSession",
  method: "DELETE",
  address: `${address}/{id}`,
  summary: "Close a session and delete its ephemeral nodes",
  responses: { 204: { doc: "Closed." } },
  async run({ parameter, sessions }) {
    const session = sessions.find(parameter("id"));
    // A client without a connection closes without an error, and leaves its ephemeral nodes behind.
    if (session !== undefined) await checkAdmitted(session.account.zk);
    if (!(await sessions.close(parameter("id")))) throw sessionExpired();
    return { status: 204 };
  },
});

/** Routes that manage ZooKeeper sessions for HTTP clients, which need them for ephemeral nodes and locks. */
export const sessionRoutes = [open, heartbeat, close];
