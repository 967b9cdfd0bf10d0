import { type ACL, type Id, Perms, permsText, type Tenant } from "@vivarium/core/protocol";
import { IpProvider } from "@vivarium/server/internal/auth";
import { type AuthProvider, AuthRegistry, type Roles, SaslProvider } from "@vivarium/server/internal/tree";

/** Whether an operation on a node is allowed, and which ACL entry and role grant it. Follows the server's rules. */
export interface Decision {
  /** For example "read" or "create children". */
  readonly operation: string;
  readonly isAllowed: boolean;
  /** The first ACL entry that grants the permission, or null if none does. */
  readonly acl: string | null;
  /** The first role that grants the permission, with its path. Null if none does; undefined if no roles are loaded. */
  readonly role: string | null | undefined;
  /** The tenant that contains the node. Its membership replaces the roles. */
  readonly tenant?: { readonly name: string; readonly isMember: boolean };
}

export interface AccessQuery {
  readonly path: string;
  readonly acl: readonly ACL[];
  /** Null if no roles are loaded. */
  readonly roles: Roles | null;
  readonly ids: readonly Id[];
  /** The tenant that contains the node, with only its current members. */
  readonly tenant: Tenant | undefined;
}

/** The operations on a node, and the permission that each requires. */
export const OPERATIONS = {
  read: Perms.READ,
  write: Perms.WRITE,
  "create children": Perms.CREATE,
  "delete children": Perms.DELETE,
  "set ACL": Perms.ADMIN,
} as const;

export function decide(operation: string, perm: number, query: AccessQuery): Decision {
  const { tenant, ids } = query;
  if (tenant === undefined) return decideByRoles(operation, perm, query);
  const registry = registryFor([...ids, ...tenant.members]);
  const own = tenant.members.filter((id) => registry.checkACL([{ perms: perm, id }], perm, ids));
  // An ACL entry with a member's digest user name matches each of that user's passwords.
  const userNames = own.flatMap(({ scheme, id }) =>
    scheme === "digest" ? { scheme, id: id.split(":")[0] ?? "" } : [],
  );
  const decision = decideByRoles(operation, perm, { ...query, ids: [...ids, ...userNames], roles: null });
  const isMember = own.length > 0;
  return { ...decision, isAllowed: decision.isAllowed && isMember, tenant: { name: tenant.name, isMember } };
}

function decideByRoles(operation: string, perm: number, { path, acl, roles, ids }: AccessQuery): Decision {
  const registry = registryFor([
    ...ids,
    ...acl.map(({ id }) => id),
    ...(roles?.rulesFor(path) ?? []).flatMap(({ members }) => members),
  ]);
  const entry = acl.find((candidate) => registry.checkACL([candidate], perm, ids));
  const rule = roles?.rulesFor(path).find((candidate) => {
    const asAcl = candidate.members.map((id) => ({ perms: candidate.perms, id }));
    return asAcl.length > 0 && registry.checkACL(asAcl, perm, ids);
  });
  return {
    operation,
    isAllowed: entry !== undefined && (roles === null || rule !== undefined),
    acl: entry === undefined ? null : `${entry.id.scheme}:${entry.id.id}:${permsText(entry.perms)}`,
    role: roles === null ? undefined : rule === undefined ? null : `${rule.role}, ${rule.path}`,
  };
}

/** Builds providers for the schemes in `ids`. Server plugins are assumed to compare IDs literally, as most do. */
function registryFor(ids: readonly Id[]): AuthRegistry {
  const schemes = new Set(ids.map(({ scheme }) => scheme ?? ""));
  const builtInProviders = [new IpProvider(), new SaslProvider({ isName: () => true })];
  return new AuthRegistry(
    [...schemes].map(
      (scheme) => builtInProviders.find((provider) => provider.scheme === scheme) ?? literalProvider(scheme),
    ),
  );
}

function literalProvider(scheme: string): AuthProvider {
  return {
    scheme,
    isAuthenticated: true,
    authenticate: () => undefined,
    isValid: () => true,
    matches: scheme === "digest" ? isSameDigest : (id, expression) => id === expression,
    userName: (id) => id,
  };
}

/** Lets a bare "alice" match "alice:hash", because operators rarely know the hash. Servers may mask it as "alice:x". */
function isSameDigest(id: string, expression: string): boolean {
  const [[name, hash], [wantedName, wantedHash]] = [id.split(":"), expression.split(":")];
  return name === wantedName && (hash === undefined || wantedHash === "x" || hash === wantedHash);
}
