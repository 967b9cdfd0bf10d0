import { type ACL, acl, type Stat, type ZooKeeper } from "@vivarium/client";
import { z } from "zod";
import { Problem } from "../problem.ts";
import { jsonReply } from "../reply.ts";
import { consistencyOf, consistencyParameters, route } from "../route.ts";
import { stoppingEarly } from "../validation.ts";

const address = "/v1/acl";
const LETTERS = "rwcda";

export const Entry = z.strictObject({
  scheme: z.string().describe("world, auth, digest, ip, x509, sasl"),
  id: z.string().describe("Depends on the scheme: anyone, user:hash, or an address, for example."),
  perms: z
    .string()
    .regex(/^[rwcda]*$/)
    .describe("Any of r (read), w (write), c (create), d (delete) and a (admin)."),
});
export const Entries = stoppingEarly(z.array(Entry).min(1));
export const AclList = z.strictObject({ acl: Entries });

const isMasked = ({ scheme, id }: z.output<typeof Entry>): boolean => scheme === "digest" && id.endsWith(":x");

/**
 * Converts the entries of a request to an ACL.
 * @throws Problem 422 for a masked password hash, which would lock its user out
 */
export function aclOf(entries: readonly z.output<typeof Entry>[]): ACL[] {
  if (entries.some(isMasked)) {
    const detail =
      "The ACL has a masked password hash (USER:x), which no password matches. Read the ACL with the admin permission to get the real hash.";
    throw new Problem(422, detail, { members: { code: "INVALIDACL" } });
  }
  return entries.map(({ scheme, id, perms }) => acl(scheme, id, perms));
}

/** Returns an ETag that changes with the ACL, and when the znode is recreated. It never equals an ETag of the data. */
const aclEtagOf = ({ czxid, aversion }: Stat, suffix = ""): string => `"${czxid}-${aversion}${suffix}"`;
/** Distinguishes the response with masked password hashes. A write ignores it. */
const MASKED = ".masked";
const etagDoc = { ETag: "The value for If-Match in a PUT of the ACL." };

export const aclJson = (entries: readonly ACL[]): z.output<typeof Entry>[] =>
  entries.map(({ perms, id }) => ({ scheme: id.scheme ?? "", id: id.id ?? "", perms: lettersOf(perms) }));

const read = route({
  operationId: "getAcl",
  method: "GET",
  address,
  takesNodePath: true,
  summary: "Get the ACL of a node",
  query: z.strictObject(consistencyParameters),
  responses: {
    200: {
      doc: "The ACL. Without the admin permission, password hashes are masked as x and cannot be written back.",
      schema: AclList,
      headers: etagDoc,
    },
  },
  async run({ zk, path, query }) {
    const { acl: entries, stat } = await zk.getACL(path, consistencyOf(query));
    const json = aclJson(entries);
    return jsonReply({ acl: json }, 200, { etag: aclEtagOf(stat, json.some(isMasked) ? MASKED : "") });
  },
});

const write = route({
  operationId: "setAcl",
  method: "PUT",
  address,
  takesNodePath: true,
  summary: "Replace the ACL of a node",
  body: AclList,
  headers: {
    "If-Match": {
      doc: "The expected ETag of the ACL. A mismatch fails with 412.",
      pattern: '^("\\d+-\\d+(\\.masked)?"|\\*)$',
    },
  },
  responses: { 204: { doc: "Replaced.", headers: etagDoc } },
  async run({ zk, path, body, header }) {
    const stat = await zk.setACL(path, aclOf(body.acl), { version: await versionOf(zk, path, header("if-match")) });
    return { status: 204, headers: { etag: aclEtagOf(stat) } };
  },
});

/** Returns the ACL version to expect. The server compares only that, so the gateway compares the czxid first. */
async function versionOf(zk: ZooKeeper, path: string, ifMatch: string | undefined): Promise<number> {
  if (ifMatch === undefined || ifMatch === "*") return -1;
  const { stat } = await zk.getACL(path, { linearizable: true });
  const etag = aclEtagOf(stat);
  if ([etag, aclEtagOf(stat, MASKED)].includes(ifMatch.replace(/^W\//, ""))) return stat.aversion;
  throw new Problem(412, `The ACL of ${path} has the ETag ${etag}, not ${ifMatch}. Read it again.`, {
    members: { code: "BADVERSION", path },
    headers: { etag },
  });
}

function lettersOf(perms: number): string {
  return [...LETTERS].filter((_, bit) => (perms & (1 << bit)) !== 0).join("");
}

/** Routes that read and replace the ACL of a znode. */
export const aclRoutes = [read, write];
