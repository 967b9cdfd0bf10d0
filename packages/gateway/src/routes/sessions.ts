/** Sessions that the gateway holds for whoever speaks HTTP, for ephemeral nodes. */

import { z } from "zod";
import { jsonAnswer } from "../reply.ts";
import { route } from "../route.ts";
import { sessionOver } from "../sessions.ts";

const address = "/v1/sessions";
const Session = z.object({
  id: z.string().describe("For the header Zookeeper-Session. A secret: whoever knows it may use the session."),
  timeoutMs: z.int(),
});

const open = route({
  method: "POST",
  address,
  summary: "Opens a session, for ephemeral nodes",
  body: z.strictObject({
    timeoutMs: z.int().min(1000).max(3_600_000).default(30_000).describe("Ends after so long without a heartbeat."),
  }),
  answers: { 201: { doc: "Open.", schema: Session } },
  async run({ body: { timeoutMs }, sessions, accounts, authorization, caller, exchange }) {
    const { id } = await sessions.open(
      exchange.client,
      () => accounts.openOwn(authorization, caller, timeoutMs),
      timeoutMs,
    );
    return jsonAnswer({ id, timeoutMs }, 201, { location: `${address}/${id}`, "cache-control": "no-store" });
  },
});

const heartbeat = route({
  method: "PUT",
  address: `${address}/{id}`,
  summary: "Keeps a session for another timeoutMs",
  answers: { 204: { doc: "It lives." } },
  async run({ parameter, sessions }) {
    if (!sessions.heartbeat(parameter("id"))) throw sessionOver();
    return { status: 204 };
  },
});

const close = route({
  method: "DELETE",
  address: `${address}/{id}`,
  summary: "Ends a session and its ephemeral nodes",
  answers: { 204: { doc: "Ended." } },
  async run({ parameter, sessions }) {
    if (!(await sessions.close(parameter("id")))) throw sessionOver();
    return { status: 204 };
  },
});

export const sessionRoutes = [open, heartbeat, close];
