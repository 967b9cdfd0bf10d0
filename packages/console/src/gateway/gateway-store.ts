import { type ACL, permsOf, permsText } from "@vivarium/core/protocol";
import { type NodeStat, type TreeStore, toBase64, type Write } from "@vivarium/tree-sync";
import {
  type AclEntry,
  bytesOf,
  type Child,
  childOf,
  encodeData,
  listPages,
  multi,
  nameOf,
  type Operation,
  parentOf,
  readAcl,
  readNode,
  writeAcl,
} from "./nodes.ts";
import { hasErrorCode, wasRefused } from "./request.ts";

/** Gives the subtree copier access to the ensemble through the gateway. */
export const gatewayStore: TreeStore = {
  // HTTP requests can overtake each other.
  maxInFlight: 1,
  async *list(root, recursive) {
    const nodes = await listNodes(root, recursive);
    const names = new Map<string, string[]>([...nodes.keys()].map((path) => [path, []]));
    for (const path of nodes.keys()) if (path !== root) names.get(parentOf(path))?.push(nameOf(path));
    for (const [path, { stat, acl, isUnreadable, ...encoded }] of nodes) {
      if (isUnreadable || stat === undefined || acl === undefined) yield [path, "unreadable"];
      else {
        const isEphemeral = stat.ephemeralOwner !== "0x0";
        const childNames = names.get(path) ?? [];
        yield [path, { data: bytesOf(encoded), acl: acl.map(aclOf), stat, isEphemeral, childNames }];
      }
    }
  },
  stat: (path) => statUnless("NONODE", path),
  commit: (writes) => multi(writes.map(operationOf)),
  async setAcl(path, acl, aversion) {
    const { etag } = await readAcl(path);
    const stat = await statUnless("NOAUTH", path);
    if (stat !== undefined && stat.aversion !== aversion) throw new Error(`Another client changed the ACL of ${path}.`);
    await writeAcl(path, acl.map(entryOf), etag);
  },
  refusalOf(error) {
    if (hasErrorCode(error, "NONODE")) return "NONODE";
    if (hasErrorCode(error, "NOAUTH")) return "NOAUTH";
    return wasRefused(error) ? "other" : undefined;
  },
  describe: ({ message }) => message,
};

async function listNodes(root: string, recursive: boolean): Promise<Map<string, Child>> {
  const { data, stat } = await readNode(root);
  const { acl } = await readAcl(root);
  const nodes = new Map<string, Child>([[root, { name: "", stat, acl, ...encodeData(data) }]]);
  if (!recursive) return nodes;
  for await (const page of listPages(root, { recursive, include: "acl" })) {
    for (const child of page) nodes.set(childOf(root, child.name), child);
  }
  return nodes;
}

/** Returns the Stat of a node, or undefined if the read fails with this error code. */
async function statUnless(code: string, path: string): Promise<NodeStat | undefined> {
  try {
    return (await readNode(path)).stat;
  } catch (error) {
    if (hasErrorCode(error, code)) return undefined;
    throw error;
  }
}

const aclOf = ({ scheme, id, perms }: AclEntry): ACL => ({ id: { scheme, id }, perms: permsOf(perms) ?? 0 });
const entryOf = ({ id, perms }: ACL): AclEntry => ({
  scheme: id.scheme ?? "",
  id: id.id ?? "",
  perms: permsText(perms),
});

/** Always uses Base64, because JSON escapes can make text six times as long. */
const dataOf = (data: Uint8Array | null) => (data === null ? {} : { base64: toBase64(data) });

function operationOf(write: Write): Operation {
  if (write.op === "delete") return write;
  if (write.op === "set") return { op: "set", path: write.path, version: write.version, ...dataOf(write.data) };
  const { data, acl, lifetime } = write.entry;
  return {
    op: "create",
    path: write.path,
    ...dataOf(data),
    ...(acl && { acl: acl.map(entryOf) }),
    ...(lifetime === "container" ? { kind: lifetime } : lifetime),
  };
}
