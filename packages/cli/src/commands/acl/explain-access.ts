/** Why somebody may do something with a node, or may not: which entry of its ACL and which role give it, by the rules of the server. */
import { type ACL, type Id, Perms, permsText } from "@vivarium/core/protocol";
import { type AuthProvider, AuthRegistry, IpProvider, type Roles, SaslProvider } from "@vivarium/server/internal/tree";

export interface Decision {
  /** "read", "create below it" */
  readonly what: string;
  readonly isAllowed: boolean;
  /** The first entry of the ACL that gives it; null: none does. */
  readonly acl: string | null;
  /** The first role that gives it, and its path; null: none does; undefined: there are no roles. */
  readonly role: string | null | undefined;
}

export interface Asked {
  readonly path: string;
  readonly acl: readonly ACL[];
  /** Null where there are none. */
  readonly roles: Roles | null;
  readonly ids: readonly Id[];
}

/** What can be done with a node, by the permission that it takes. */
export const DEEDS = {
  read: Perms.READ,
  write: Perms.WRITE,
  "create below it": Perms.CREATE,
  "delete below it": Perms.DELETE,
  "change its ACL": Perms.ADMIN,
} as const;

export function decide(what: string, perm: number, { path, acl, roles, ids }: Asked): Decision {
  const registry = registryFor([
    ...ids,
    ...acl.map(({ id }) => id),
    ...(roles?.about(path) ?? []).flatMap(({ members }) => members),
  ]);
  const entry = acl.find((one) => registry.checkACL([one], perm, ids));
  const rule = roles?.about(path).find((one) => {
    const asAcl = one.members.map((id) => ({ perms: one.perms, id }));
    return asAcl.length > 0 && registry.checkACL(asAcl, perm, ids);
  });
  return {
    what,
    isAllowed: entry !== undefined && (roles === null || rule !== undefined),
    acl: entry === undefined ? null : `${entry.id.scheme}:${entry.id.id}:${permsText(entry.perms)}`,
    role: roles === null ? undefined : rule === undefined ? null : `${rule.role}, ${rule.path}`,
  };
}

/** Of the schemes that are named: a plug-in of the server's is taken to compare ids letter by letter, as most do. */
function registryFor(ids: readonly Id[]): AuthRegistry {
  const schemes = new Set(ids.map(({ scheme }) => scheme ?? ""));
  const own = [new IpProvider(), new SaslProvider({ isName: () => true })];
  return new AuthRegistry([...schemes].map((scheme) => own.find((one) => one.scheme === scheme) ?? literal(scheme)));
}

function literal(scheme: string): AuthProvider {
  return {
    scheme,
    isAuthenticated: true,
    authenticate: () => undefined,
    isValid: () => true,
    matches: scheme === "digest" ? isSameDigest : (id, expression) => id === expression,
    userName: (id) => id,
  };
}

/** "alice" is meant by "alice:hash": nobody knows his hash by heart. Servers hide it from most as "alice:x". */
function isSameDigest(id: string, expression: string): boolean {
  const [[name, hash], [wantedName, wantedHash]] = [id.split(":"), expression.split(":")];
  return name === wantedName && (hash === undefined || wantedHash === "x" || hash === wantedHash);
}
