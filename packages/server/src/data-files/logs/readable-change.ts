import { type ACL, Perms } from "@vivarium/core/protocol";
import { maskDigests } from "../../tree/index.ts";
import type { NodeChange } from "./node-history.ts";

/** The permissions of a caller that reads a node's history. */
export interface HistoryReader {
  /** True if ACLs do not apply to the caller: it is the superuser, or `skipACL` is set. */
  readonly isExemptFromRoles: boolean;
  /** Whether the caller has one of the permissions `perms` under this ACL. */
  hasPermission(acl: readonly ACL[], perms: number): boolean;
}

/**
 * Authorizes one history entry by the ACL that the node had at the time. The entry holds data, so it needs READ. As in
 * `getACL`, password hashes also need ADMIN.
 *
 * @returns the part of the entry that the reader may see; undefined if access is denied or the ACL is unknown
 */
export function readableChange(change: NodeChange, reader: HistoryReader): NodeChange | undefined {
  if (reader.isExemptFromRoles) return change;
  const { aclAtTheTime, acl } = change;
  if (aclAtTheTime === undefined || !reader.hasPermission(aclAtTheTime, Perms.READ)) return undefined;
  return acl === undefined || reader.hasPermission(aclAtTheTime, Perms.ADMIN)
    ? change
    : { ...change, acl: maskDigests(acl) };
}
