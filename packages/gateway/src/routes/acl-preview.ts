import { BlockList, isIP } from "node:net";
import { AuthFailedError, SessionClosedRequireSaslAuthError, UnimplementedError } from "@vivarium/client";
import { z } from "zod";
import { identityOf } from "../accounts.ts";
import { algorithmInAcl, DIGEST_ALGORITHMS, digestIdOf, probeAlgorithm } from "../digest-algorithm.ts";
import { jsonReply } from "../reply.ts";
import { type RouteContext, route } from "../route.ts";
import { stoppingEarly } from "../validation.ts";
import { Entry } from "./acls.ts";

const Id = Entry.omit({ perms: true });

export const AclPreview = z.object({
  matches: z.array(z.boolean()).describe("For each ID, whether an ACL entry with it would apply to the caller."),
  isSuperuser: z.boolean().describe("Whether the caller bypasses ACLs."),
  digestAlgorithm: z
    .enum(DIGEST_ALGORITHMS)
    .nullable()
    .describe("How the servers hash passwords. Null without a digest ID, or if unknown; `matches` then assumes sha1."),
});

/** Any caller could use this login, so it grants nothing. Unlike the caller's, it is not the superuser's. */
const PROBE_LOGIN = "vivarium-gateway:digest-probe";

/** Tells the console what an ACL would mean for its user before it is saved. */
export const aclPreview = route({
  operationId: "previewAcl",
  method: "POST",
  address: "/v1/acl-preview",
  takesNodePath: true,
  summary: "Check which ACL entries would apply to the caller, and how the servers hash passwords",
  body: z.strictObject({ ids: stoppingEarly(z.array(Id)) }),
  responses: { 200: { doc: "The result. Nothing was changed, and the node need not exist.", schema: AclPreview } },
  async run(context) {
    const { zk, body, authorization } = context;
    const identity = identityOf(authorization);
    const login = identity?.scheme === "digest" ? identity.auth : undefined;
    const known = await zk.whoAmI().catch((error: unknown) => {
      // Apache ZooKeeper before 3.7 cannot tell.
      if (error instanceof UnimplementedError) return [];
      throw error;
    });
    const hasDigest = body.ids.some(({ scheme }) => scheme === "digest");
    const digestAlgorithm = (hasDigest ? await findAlgorithm(context, login) : undefined) ?? null;
    const ownDigest = login === undefined ? undefined : digestIdOf(login, digestAlgorithm ?? "sha1");
    const appliesToCaller = ({ scheme, id }: z.output<typeof Id>): boolean => {
      if (scheme === "world") return id === "anyone";
      if (scheme === "digest") return id === ownDigest;
      if (scheme === "auth") return login !== undefined || known.some(({ authScheme }) => authScheme !== "ip");
      return known.some(
        ({ authScheme, user }) =>
          authScheme === scheme && (scheme === "ip" ? isInNetwork(user ?? "", id) : user === id),
      );
    };
    const isSuperuser = known.some(({ authScheme }) => authScheme === "super");
    return jsonReply({ matches: body.ids.map(appliesToCaller), isSuperuser, digestAlgorithm });
  },
});

async function findAlgorithm({ zk, path, accounts, caller }: RouteContext<unknown, unknown>, login?: string) {
  if (login !== undefined) {
    const algorithm = (await algorithmInAcl({ zk, login }, path)) ?? (await probeAlgorithm({ zk, login }, path));
    if (algorithm !== undefined) return algorithm;
  }
  const account = accounts.of(`Basic ${btoa(PROBE_LOGIN)}`, { ...caller, security: undefined });
  account.activeRequests++;
  try {
    return await probeAlgorithm({ zk: account.zk, login: PROBE_LOGIN }, path);
  } catch (error) {
    if (error instanceof SessionClosedRequireSaslAuthError || error instanceof AuthFailedError) return undefined;
    throw error;
  } finally {
    account.activeRequests--;
  }
}

/** @param network an address, optionally with a prefix length */
function isInNetwork(address: string, network: string): boolean {
  const [, base = "", bits] = /^([^/]+)(?:\/(\d+))?$/.exec(network) ?? [];
  const version = isIP(base);
  const [family, maxBits] = version === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const prefix = Number(bits ?? maxBits);
  if (version === 0 || version !== isIP(address) || prefix > maxBits) return false;
  const list = new BlockList();
  list.addSubnet(base, prefix, family);
  return list.check(address, family);
}
