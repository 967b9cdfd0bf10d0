/**
 * Marks the ACLs that nodes have only while a copy runs.
 *
 * A copy can be killed between any two requests, and a later run must tell what it left from an ACL that an operator chose.
 * The marker is written in the same request as the temporary permissions, and is removed in the same request too.
 */
import type { ACL } from "@vivarium/core/protocol";
import { sameAcl } from "./entry.ts";

/** Grants no permission, and matches no client. */
const MARKER: ACL = { id: { scheme: "ip", id: "0.0.0.0/32" }, perms: 0 };

export const isTemporary = (acl: readonly ACL[] = []): boolean => acl.some((entry) => sameAcl([entry], [MARKER]));

export const asTemporary = (acl: readonly ACL[]): readonly ACL[] => (isTemporary(acl) ? acl : [...acl, MARKER]);
