/**
 * Who may do what. A connection carries a list of ids (at first only its address); a node carries an ACL; the registry
 * knows the providers that say whether the one is meant by the other.
 *
 * Two schemes have no provider: "world", whose only id "anyone" is everybody, and "super", which no ACL may name and
 * which may do everything. "auth" in a request's ACL stands for whatever its connection has proven and never reaches
 * the tree.
 *
 * Source: client protocol facts, section 11. @see ProviderRegistry, PrepRequestProcessor.fixupACL, ZooKeeperServer.checkACL
 */
import { utf8Length } from "@vivarium/core/jute";
import { type ACL, type ClientInfo, ErrorCode, type Id, MAX_ACL_BYTES } from "@vivarium/core/protocol";
import type { AuthContext, AuthProvider, Proof } from "./auth-provider.ts";
import { Grants, isAnyone } from "./grants.ts";
import type { Roles } from "./roles.ts";

const NO_DATA = new Uint8Array(0);

export class AuthRegistry {
  readonly #providers = new Map<string, AuthProvider>();
  readonly #skipAcl: boolean;
  readonly #grants = new Grants(this.#providers);

  /** `skipAcl` lets everybody do everything: `zookeeper.skipACL`. */
  constructor(providers: Iterable<AuthProvider>, options: { skipAcl?: boolean } = {}) {
    for (const provider of providers) this.#providers.set(provider.scheme, provider);
    this.#skipAcl = options.skipAcl ?? false;
  }

  provider(scheme: string): AuthProvider | undefined {
    return this.#providers.get(scheme);
  }

  get schemes(): Iterable<string> {
    return this.#providers.keys();
  }

  /** The ids that an auth packet proves, or undefined: AUTHFAILED. Without data (null) no secret can be proven. */
  authenticate(scheme: string | null, auth: Uint8Array | null, context: AuthContext): Id[] | undefined {
    const provider = scheme === null ? undefined : this.#providers.get(scheme);
    if (auth === null && provider?.isAuthenticated) return undefined;
    return provider?.authenticate(auth ?? NO_DATA, context);
  }

  /** The same for schemes whose proofs take time or end; undefined for the others, which `authenticate` asks. */
  prove(scheme: string | null, auth: Uint8Array | null, context: AuthContext): Promise<Proof | undefined> | undefined {
    return this.#providers.get(scheme ?? "")?.prove?.(auth ?? NO_DATA, context);
  }

  /** Whether whoever sends this auth packet should look for another server. */
  turnsAway(scheme: string | null, auth: Uint8Array | null): boolean {
    return this.#providers.get(scheme ?? "")?.turnsAway?.(auth ?? NO_DATA) ?? false;
  }

  /** Whether a connection with these ids has one of the permissions `perms` under this ACL. */
  checkACL(acl: readonly ACL[], perms: number, authInfo: readonly Id[]): boolean {
    const first = acl[0];
    if (first === undefined || this.#skipAcl || ((first.perms & perms) !== 0 && isAnyone(first.id))) return true;
    return (this.#grants.of(acl, authInfo) & perms) !== 0;
  }

  /** Whether one of the roles gives such a connection one of the permissions `perms` at this path. */
  checkRoles(roles: Roles, path: string, perms: number, authInfo: readonly Id[]): boolean {
    for (const rule of roles.about(path)) {
      if ((rule.perms & perms) !== 0 && this.#grants.of(rule.acl, authInfo) !== 0) return true;
    }
    return this.isUnlimited(authInfo);
  }

  /** Whether these ids may do everything. */
  isUnlimited(authInfo: readonly Id[]): boolean {
    return this.#skipAcl || isSuper(authInfo);
  }

  /** The ACL to store for one that a client sent, or the ErrorCode with which it is refused. */
  fixupACL(acl: readonly ACL[], authInfo: readonly Id[]): ACL[] | number {
    if (acl.length === 0) return ErrorCode.INVALIDACL;
    const fixed: ACL[] = [];
    let expandedBytes = 0;
    for (const entry of withoutDuplicates(acl)) {
      if (entry.id.scheme === "auth") {
        const proven = authInfo.filter((id) => this.#isProven(id));
        // Entries times identities would be gigabytes.
        expandedBytes += bytesOfIds(proven);
        if (proven.length === 0 || expandedBytes > MAX_ACL_BYTES) return ErrorCode.INVALIDACL;
        for (const id of proven) fixed.push({ perms: entry.perms, id });
      } else {
        const refused = this.#refuseId(entry.id);
        if (refused !== ErrorCode.OK) return refused;
        fixed.push(entry);
      }
    }
    return fixed;
  }

  #isProven(id: Id): boolean {
    return id.scheme !== null && (this.#providers.get(id.scheme)?.isAuthenticated ?? false);
  }

  /** A null id is nonsense to whoever would have to judge it, and an invalid one where there is nobody to. */
  #refuseId({ scheme, id }: Id): number {
    if (scheme === null) return ErrorCode.INVALIDACL;
    const provider = this.#providers.get(scheme);
    if (id === null) return provider || scheme === "world" ? ErrorCode.MARSHALLINGERROR : ErrorCode.INVALIDACL;
    return isAnyone({ scheme, id }) || provider?.isValid(id) ? ErrorCode.OK : ErrorCode.INVALIDACL;
  }

  /** What whoAmI answers. */
  clientInfo(authInfo: readonly Id[]): ClientInfo[] {
    return authInfo.map(({ scheme, id }) => ({
      authScheme: scheme ?? "",
      user: this.#providers.get(scheme ?? "")?.userName(id ?? "") ?? "",
    }));
  }
}

/** The ids of a connection after an auth packet. The list given is left as it is: requests under way keep theirs. */
export function withIds(authInfo: readonly Id[], ids: readonly Id[]): readonly Id[] {
  const added = ids.filter((id) => !authInfo.some((known) => sameId(known, id)));
  return added.length === 0 ? authInfo : [...authInfo, ...added];
}

const bytesOfId = ({ scheme, id }: Id): number => 8 + utf8Length(scheme ?? "") + utf8Length(id ?? "");

/** As they are written. That can be thrice what was read: a byte that is no UTF-8 has become U+FFFD. */
export function bytesOfIds(ids: readonly Id[]): number {
  return ids.reduce((sum, id) => sum + bytesOfId(id), 0);
}

/** As a snapshot has it, with its number. */
export function bytesOfAcl(acl: readonly ACL[]): number {
  return acl.reduce((sum, { id }) => sum + 4 + bytesOfId(id), 12);
}

/** The ACL as someone without ADMIN may see it: password hashes are hidden. */
export function maskDigests(acl: readonly ACL[]): ACL[] {
  return acl.map((entry) => {
    const { scheme, id } = entry.id;
    const colon = id?.indexOf(":") ?? -1;
    if (scheme !== "digest" || id === null || colon === -1) return entry;
    return { perms: entry.perms, id: { scheme, id: `${id.slice(0, colon)}:x` } };
  });
}

function isSuper(authInfo: readonly Id[]): boolean {
  for (const id of authInfo) if (id.scheme === "super") return true;
  return false;
}

function sameId(a: Id, b: Id): boolean {
  return a.scheme === b.scheme && a.id === b.id;
}

/** By a map, because a request has room for 40,000 entries, and comparing each with each would take seconds. */
function withoutDuplicates(acl: readonly ACL[]): Iterable<ACL> {
  if (acl.length === 1) return acl;
  return new Map(acl.map((entry) => [JSON.stringify([entry.perms, entry.id.scheme, entry.id.id]), entry])).values();
}
