import { z } from "zod";
import { hasSuperuserId } from "../own-identity.ts";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { flag, route } from "../route.ts";
import { readTenantUsage } from "../tenant-usage.ts";

const SAMPLE_MS = 1000;
const CERTIFICATE_NOT_PASSED =
  "The gateway cannot pass your certificate on to other servers. To include them, sign in with the superuser's password or token, or run vivarium tenant list.";

const Tenant = z.object({
  name: z.string(),
  path: z.string().describe("The root of the subtree. It ignores the gateway's chroot."),
  isRemoved: z.boolean().describe("A removed tenant has no members, but still has its data."),
  limits: z
    .object({
      znodes: z.int().optional(),
      bytes: z.int().optional(),
      rate: z.int().optional().describe("Requests per second on each server."),
    })
    .describe("A limit that is omitted does not apply."),
  znodes: z.int(),
  bytes: z.int(),
  sessions: z.int().describe("The connected sessions of members that have used the subtree."),
  requests: z.int().describe("Counted since each server started. Includes the throttled requests."),
  throttled: z.int().describe("The requests that the rate limit has delayed or refused."),
  perSecond: z
    .object({
      requests: z.int(),
      throttled: z.int(),
      busiestServer: z.int().describe("The highest request rate of one server, to which limits.rate applies."),
    })
    .optional()
    .describe("Present with rates=true."),
});

export const TenantsResponse = z.object({
  tenants: z.array(Tenant).describe("Sorted by name."),
  isComplete: z
    .boolean()
    .describe("False if a server did not report. The sums of sessions and requests then leave it out."),
  servers: z.array(
    z.object({
      id: z.int().nullable().describe("Null for a standalone server."),
      state: z.enum(["reported", "unsupported", "no answer"]).describe("Apache ZooKeeper does not support tenants."),
    }),
  ),
  chroot: z.string().describe("The chroot in the gateway's connect string. Empty if it has none."),
  problems: z.array(z.string()).describe("Why servers did not report."),
});

const list = route({
  operationId: "listTenants",
  method: "GET",
  address: "/v1/ensemble/tenants",
  summary: "Get the limits of each tenant, and its usage over all servers",
  query: z.strictObject({
    rates: flag.default(false).describe("Also measure the requests per second, which takes a second."),
  }),
  responses: { 200: { doc: "Requires the superuser.", schema: TenantsResponse } },
  async run({ zk, session, accounts, authorization, caller, query }) {
    if (session !== undefined) throw new Problem(400, "Omit Zookeeper-Session, and send the superuser's credentials.");
    // The servers check this too, but only after they have opened a session each.
    if (!(await hasSuperuserId(zk))) {
      throw new Problem(403, "Only the superuser may list the tenants. Sign in as the superuser.", {
        members: { code: "NOAUTH" },
      });
    }
    const access = accounts.accessOf(authorization, caller);
    const { tenants, servers, problems } = await readTenantUsage(zk, access, query.rates ? SAMPLE_MS : undefined);
    const lacksCredentials = authorization === undefined && servers.some(({ state }) => state === "no answer");
    return jsonReply({
      tenants,
      isComplete: servers.every(({ state }) => state === "reported"),
      servers: servers.map(({ id, state }) => ({ id, state })),
      chroot: zk.chrootPath === "/" ? "" : zk.chrootPath,
      problems: lacksCredentials ? [...problems, CERTIFICATE_NOT_PASSED] : problems,
    });
  },
});

/** The route that shows which tenant causes the load. */
export const tenantRoutes = [list];
