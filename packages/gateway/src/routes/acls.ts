import { type ACL, acl } from "@vivarium/client";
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
const List = z.strictObject({ acl: Entries });

export const aclOf = (entries: readonly z.output<typeof Entry>[]) =>
  entries.map(({ scheme, id, perms }) => acl(scheme, id, perms));

export const aclJson = (entries: readonly ACL[]): z.output<typeof Entry>[] =>
  entries.map(({ perms, id }) => ({ scheme: id.scheme ?? "", id: id.id ?? "", perms: lettersOf(perms) }));

const read = route({
  method: "GET",
  address,
  takesNodePath: true,
  summary: "Get the ACL of a node",
  query: z.strictObject(consistencyParameters),
  responses: { 200: { doc: "The ACL. Use its ETag for a conditional PUT.", schema: List } },
  async run({ zk, path, query }) {
    const { acl: entries, stat } = await zk.getACL(path, consistencyOf(query));
    return jsonReply({ acl: aclJson(entries) }, 200, { etag: `"${stat.aversion}"` });
  },
});

const write = route({
  method: "PUT",
  address,
  takesNodePath: true,
  summary: "Replace the ACL of a node",
  body: List,
  headers: {
    "If-Match": { doc: "The expected ETag of the ACL. A mismatch fails with 412.", pattern: '^("\\d+"|\\*)$' },
  },
  responses: { 204: { doc: "Replaced." } },
  async run({ zk, path, body, header }) {
    const stat = await zk.setACL(path, aclOf(body.acl), { version: versionOf(header("if-match")) });
    return { status: 204, headers: { etag: `"${stat.aversion}"` } };
  },
});

function versionOf(ifMatch: string | undefined): number {
  if (ifMatch === undefined || ifMatch.trim() === "*") return -1;
  const version = /^(?:W\/)?"(\d+)"$/.exec(ifMatch.trim())?.[1];
  if (version === undefined || Number(version) >= 2 ** 31)
    throw new Problem(412, `If-Match ${ifMatch} is not a valid ACL ETag.`);
  return Number(version);
}

function lettersOf(perms: number): string {
  return [...LETTERS].filter((_, bit) => (perms & (1 << bit)) !== 0).join("");
}

/** Routes that read and replace the ACL of a znode. */
export const aclRoutes = [read, write];
