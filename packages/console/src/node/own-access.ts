/** Finds the ACL changes that would lock the user out. */
import { batches } from "@vivarium/core/base";
import type { Responses } from "@vivarium/gateway/responses";
import { formatCount } from "../components/format.ts";
import { type AclEntry, endpointUrl } from "../gateway/nodes.ts";
import { paced } from "../gateway/paced.ts";
import { request } from "../gateway/request.ts";

type Id = Pick<AclEntry, "scheme" | "id">;

/** Asks the gateway which IDs match the user. Only the servers know its address, certificate and groups. */
export async function previewAcl(path: string, ids: readonly Id[]): Promise<Responses["acl-preview"]> {
  const json = { ids: ids.map(({ scheme, id }) => ({ scheme, id })) };
  return (await paced(() => request("POST", endpointUrl("acl-preview", path), { json }))).json();
}

export interface AclChange {
  readonly path: string;
  readonly acl: readonly AclEntry[];
  /** The ACL that is replaced. Without it, the user is taken to have the read permission. */
  readonly before?: readonly AclEntry[] | undefined;
  /** Whether the descendants get the ACL too. */
  readonly isRecursive?: boolean;
}

const keyOf = ({ scheme, id }: Id): string => `${scheme}:${id}`;
/** Keeps a request below the gateway's limit for bodies. */
const BATCH = { maxItems: () => 1000, maxBytes: 128 * 1024, bytesOf: (id: Id) => keyOf(id).length };

/**
 * Returns a warning if the user would lose the read or admin permission through these changes. The user must confirm it.
 * @throws GatewayError
 */
export async function ownAccessWarning(changes: readonly AclChange[]): Promise<string | undefined> {
  const own = new Set(["world:anyone"]);
  const has = (acl: readonly AclEntry[], letter: string) =>
    acl.some((entry) => entry.perms.includes(letter) && own.has(keyOf(entry)));
  const doubtful = changes.filter(({ acl }) => !has(acl, "r") || !has(acl, "a"));
  const entries = doubtful.flatMap(({ acl, before = [] }) => [...acl, ...before]);
  for (const ids of batches([...new Map(entries.map((entry) => [keyOf(entry), entry])).values()], BATCH)) {
    const { matches, isSuperuser } = await previewAcl(doubtful[0]?.path ?? "/", ids);
    if (isSuperuser) return undefined;
    for (const [nth, id] of ids.entries()) if (matches[nth] === true) own.add(keyOf(id));
  }
  const losesAdmin = ({ acl }: AclChange) => !has(acl, "a");
  const losesRead = ({ acl, before, isRecursive }: AclChange) =>
    !has(acl, "r") && (before === undefined || isRecursive === true || has(before, "r"));
  const [first, ...others] = doubtful.filter((change) => losesAdmin(change) || losesRead(change));
  if (first === undefined) return undefined;
  const lost = [doubtful.some(losesRead) && "read", doubtful.some(losesAdmin) && "admin"].filter(Boolean);
  const where = [
    first.path,
    first.isRecursive === true && "its descendants",
    others.length > 0 && formatCount(others.length, "other node"),
  ].filter(Boolean);
  const loss = `You will lose the ${lost.join(" and ")} permission${lost.length > 1 ? "s" : ""} on ${where.join(" and ")}.`;
  return lost.includes("admin")
    ? `${loss} Only the superuser or a user with the admin permission can undo that.`
    : loss;
}
