import { utf8Length } from "@vivarium/core/jute";
import { type ACL, type ClientInfo, ErrorCode, type Id, MAX_ACL_BYTES, type Tenant } from "@vivarium/core/protocol";
import type { AuthContext, AuthId, AuthProvider, AuthResult } from "../../plugin-api/index.ts";
import { PathMap } from "../maps/path-map.ts";
import type { WorkMeter } from "../work-meter.ts";
import { EnsembleProvider, type NameCheck } from "./ensemble-provider.ts";
import { Grants, isAnyone } from "./grants.ts";
import { Memberships } from "./memberships.ts";
import type { Roles } from "./roles.ts";
import { isReserved, type TenantView } from "./tenants.ts";

/** The rules that grant or deny access by path, in addition to the ACLs. */
export interface PathRules {
  readonly roles: Roles | null;
  readonly tenants: TenantView;
}

/** What a permission check needs to know about a node. */
export interface ProtectedNode {
  readonly path: string;
  readonly acl: readonly ACL[];
}

/** Whether a permission check needs the node's path. If not, `checkACL` gives the same result as `permits`. */
export function hasPathRules({ roles, tenants }: PathRules): boolean {
  return roles !== null || !tenants.isUnused;
}

const NO_DATA = new Uint8Array(0);

/**
 * Authenticates clients and checks ACLs. A connection has a list of IDs (initially only its address), a node has an
 * ACL, and the registered providers decide whether an ID matches an ACL entry.
 *
 * Two schemes have no provider: "world", whose only ID "anyone" matches every client, and "super", which has all
 * permissions and cannot appear in an ACL. "auth" in a request's ACL is replaced by the connection's authenticated IDs
 * and is never stored.
 *
 * @see ProviderRegistry, PrepRequestProcessor.fixupACL, ZooKeeperServer.checkACL
 */
export class AuthRegistry {
  readonly #providers = new PathMap<AuthProvider>();
  readonly #skipAcl: boolean;
  readonly #grants = new Grants(this.#providers);
  readonly #memberships: Memberships;

  /**
   * @param options.skipAcl disables ACLs and roles (`zookeeper.skipACL`), but not the boundaries of tenants
   * @param options.wallMs returns the time since the Unix epoch. Without it, every membership with an end has ended.
   */
  constructor(providers: Iterable<AuthProvider>, options: { skipAcl?: boolean; wallMs?: () => number } = {}) {
    for (const provider of providers) this.#providers.set(provider.scheme, provider);
    this.#skipAcl = options.skipAcl ?? false;
    this.#memberships = new Memberships(this.#grants, options.wallMs ?? (() => Number.POSITIVE_INFINITY));
  }

  provider(scheme: string): AuthProvider | undefined {
    return this.#providers.get(scheme);
  }

  /**
   * Returns the IDs that an auth packet establishes, or undefined for AUTHFAILED. Null data fails for schemes that need
   * a secret.
   */
  authenticate(scheme: string | null, auth: Uint8Array | null, context: AuthContext): AuthId[] | undefined {
    const provider = scheme === null ? undefined : this.#providers.get(scheme);
    if (auth === null && provider?.isAuthenticated) return undefined;
    return provider?.authenticate(auth ?? NO_DATA, context);
  }

  /**
   * Starts authentication for a scheme that is asynchronous or expires. Returns undefined for other schemes, which use
   * `authenticate`.
   */
  authenticateAsync(
    scheme: string | null,
    auth: Uint8Array | null,
    context: AuthContext,
  ): Promise<AuthResult | undefined> | undefined {
    return this.#providers.get(scheme ?? "")?.authenticateAsync?.(auth ?? NO_DATA, context);
  }

  /** Whether the client that sent this auth packet should be disconnected, so that it tries another server. */
  shouldDisconnect(scheme: string | null, auth: Uint8Array | null): boolean {
    return this.#providers.get(scheme ?? "")?.shouldDisconnect?.(auth ?? NO_DATA) ?? false;
  }

  /** The outcome of an auth packet of the scheme `ensemble`, for metrics; undefined for any other scheme. */
  checkEnsembleName(scheme: string | null, auth: Uint8Array | null): NameCheck | undefined {
    const provider = this.#providers.get(scheme ?? "");
    return provider instanceof EnsembleProvider ? provider.check(auth ?? NO_DATA) : undefined;
  }

  /**
   * Whether a connection with these IDs has any of the permissions in `perms` on a node. It needs them from the ACL, and also
   * from a role if there are roles. In a tenant's subtree, it must be a member instead of having a role.
   * @param work required for a request that can check many ACLs
   */
  permits(rules: PathRules, node: ProtectedNode, perms: number, authInfo: readonly Id[], work?: WorkMeter): boolean {
    const { roles, tenants } = rules;
    const { path, acl } = node;
    if (!tenants.isUnused) {
      const tenant = tenants.of(path);
      if (tenant !== undefined) return this.permitsInTenant(tenant, acl, perms, authInfo, work);
      if (isReserved(tenants, path)) return isSuperuser(authInfo);
    }
    return (
      this.checkACL(acl, perms, authInfo, work) && (roles === null || this.checkRoles(roles, path, perms, authInfo))
    );
  }

  /** Like {@link permits}, for a node that is known to lie in this tenant's subtree. */
  permitsInTenant(tenant: Tenant, acl: readonly ACL[], perms: number, ids: readonly Id[], work?: WorkMeter): boolean {
    if (!this.isMember(tenant, ids)) return isSuperuser(ids);
    if (this.checkACL(acl, perms, ids, work)) return true;
    return (this.#memberships.permsByUserName(tenant, acl, ids, work) & perms) !== 0;
  }

  /** Whether tenants keep a connection out of a path. It then gets NOAUTH, whether or not the node exists. */
  isBarred(tenants: TenantView, path: string, authInfo: readonly Id[]): boolean {
    const tenant = tenants.of(path);
    return (
      (tenant === undefined ? isReserved(tenants, path) : !this.isMember(tenant, authInfo)) && !isSuperuser(authInfo)
    );
  }

  /** Whether one of these IDs is a member of the tenant now. Being the superuser does not make a connection a member. */
  isMember(tenant: Tenant, authInfo: readonly Id[]): boolean {
    return this.#memberships.isMember(tenant, authInfo);
  }

  /**
   * Whether the ACL grants any of the permissions in `perms` to a connection with these IDs.
   * @param work required for a request that can check many ACLs
   */
  checkACL(acl: readonly ACL[], perms: number, authInfo: readonly Id[], work?: WorkMeter): boolean {
    const first = acl[0];
    if (first === undefined || this.#skipAcl || ((first.perms & perms) !== 0 && isAnyone(first.id))) return true;
    return (this.#grants.of(acl, authInfo, work) & perms) !== 0;
  }

  /** Whether a role grants any of the permissions in `perms` at this path to a connection with these IDs. */
  checkRoles(roles: Roles, path: string, perms: number, authInfo: readonly Id[]): boolean {
    for (const rule of roles.rulesFor(path)) {
      if ((rule.perms & perms) !== 0 && this.#grants.of(rule.acl, authInfo) !== 0) return true;
    }
    return this.isExemptFromRoles(authInfo);
  }

  /** Whether these IDs bypass ACLs and roles. */
  isExemptFromRoles(authInfo: readonly Id[]): boolean {
    return this.#skipAcl || isSuperuser(authInfo);
  }

  /** Validates and expands an ACL from a client. Returns the ACL to store, or an ErrorCode. */
  fixupACL(acl: readonly ACL[], authInfo: readonly Id[]): ACL[] | number {
    if (acl.length === 0) return ErrorCode.INVALIDACL;
    const fixed: ACL[] = [];
    let expandedBytes = 0;
    for (const entry of withoutDuplicates(acl)) {
      if (entry.id.scheme === "auth") {
        const authenticated = authInfo.filter((id) => this.#isAuthenticated(id));
        // Without a limit, the number of entries times the number of identities could reach gigabytes.
        expandedBytes += bytesOfIds(authenticated);
        if (authenticated.length === 0 || expandedBytes > MAX_ACL_BYTES) return ErrorCode.INVALIDACL;
        for (const id of authenticated) fixed.push({ perms: entry.perms, id });
      } else {
        const errorCode = this.validateId(entry.id);
        if (errorCode !== ErrorCode.OK) return errorCode;
        fixed.push(entry);
      }
    }
    return fixed;
  }

  #isAuthenticated(id: Id): boolean {
    return id.scheme !== null && (this.#providers.get(id.scheme)?.isAuthenticated ?? false);
  }

  /**
   * Returns an ErrorCode for the ID of an ACL entry. A null ID is a marshalling error for a known scheme, and an
   * invalid ACL otherwise.
   */
  validateId({ scheme, id }: Id): number {
    if (scheme === null) return ErrorCode.INVALIDACL;
    const provider = this.#providers.get(scheme);
    if (id === null) return provider || scheme === "world" ? ErrorCode.MARSHALLINGERROR : ErrorCode.INVALIDACL;
    return isAnyone({ scheme, id }) || provider?.isValid(id) ? ErrorCode.OK : ErrorCode.INVALIDACL;
  }

  /** Returns the response to whoAmI. */
  clientInfo(authInfo: readonly Id[]): ClientInfo[] {
    return authInfo.map(({ scheme, id }) => ({
      authScheme: scheme ?? "",
      user: this.#providers.get(scheme ?? "")?.userName(id ?? "") ?? "",
    }));
  }
}

/**
 * Returns a connection's IDs with `ids` added. Does not modify `authInfo`, which in-flight requests still reference.
 */
export function withIds(authInfo: readonly Id[], ids: readonly Id[]): readonly Id[] {
  const added = ids.filter((id) => !authInfo.some((existingId) => sameId(existingId, id)));
  return added.length === 0 ? authInfo : [...authInfo, ...added];
}

const bytesOfId = ({ scheme, id }: Id): number => 8 + utf8Length(scheme ?? "") + utf8Length(id ?? "");

/**
 * Returns the serialized size. It can be three times the received size, because each invalid UTF-8 byte becomes U+FFFD.
 */
export function bytesOfIds(ids: readonly Id[]): number {
  return ids.reduce((sum, id) => sum + bytesOfId(id), 0);
}

/** Returns the serialized size in a snapshot, including the ACL's ID. */
export function bytesOfAcl(acl: readonly ACL[]): number {
  return acl.reduce((sum, { id }) => sum + 4 + bytesOfId(id), 12);
}

/** Hides password hashes, for callers without the ADMIN permission. */
export function maskDigests(acl: readonly ACL[]): ACL[] {
  return acl.map((entry) => {
    const { scheme, id } = entry.id;
    const colon = id?.indexOf(":") ?? -1;
    if (scheme !== "digest" || id === null || colon === -1) return entry;
    return { perms: entry.perms, id: { scheme, id: `${id.slice(0, colon)}:x` } };
  });
}

export function isSuperuser(authInfo: readonly Id[]): boolean {
  for (const id of authInfo) if (id.scheme === "super") return true;
  return false;
}

function sameId(a: Id, b: Id): boolean {
  return a.scheme === b.scheme && a.id === b.id;
}

/**
 * Removes duplicate entries. It uses a map because a request can hold 40,000 entries, and pairwise comparison would
 * take seconds.
 */
function withoutDuplicates(acl: readonly ACL[]): Iterable<ACL> {
  if (acl.length === 1) return acl;
  const seen = new PathMap<true>();
  return acl.filter(({ perms, id }) => {
    const { size } = seen;
    seen.set(JSON.stringify([perms, id.scheme, id.id]), true);
    return seen.size > size;
  });
}
