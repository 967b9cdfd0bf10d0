import { type ACL, type Id, Perms, type Tenant } from "@vivarium/core/protocol";
import { PathMap } from "../maps/path-map.ts";
import type { WorkMeter } from "../work-meter.ts";
import { type Grants, LONG_ACL_ENTRIES } from "./grants.ts";

/** The members of a tenant that share an end time and a digest user name. */
interface Group {
  readonly untilMs: number | undefined;
  /** Undefined for the members of other schemes. */
  readonly digestUser: string | undefined;
  /** The members as an ACL, so that {@link Grants} matches them and caches the result. */
  readonly acl: ACL[];
}

/** Matches a connection's IDs with the members of a tenant. */
export class Memberships {
  readonly #grants: Grants;
  readonly #wallMs: () => number;
  readonly #groups = new WeakMap<Tenant, readonly Group[]>();
  readonly #ofLongAcls = new WeakMap<readonly ACL[], PathMap<number>>();

  constructor(grants: Grants, wallMs: () => number) {
    this.#grants = grants;
    this.#wallMs = wallMs;
  }

  isMember(tenant: Tenant, ids: readonly Id[]): boolean {
    for (const group of this.#groupsOf(tenant)) if (this.#isIn(group, ids)) return true;
    return false;
  }

  /**
   * Returns the permissions of the ACL's digest entries that have the user name of one of the caller's memberships, whatever
   * their hash. A node with its creator's ACL names the hash of one password, and must outlast the rotation of that password.
   */
  permsByUserName(tenant: Tenant, acl: readonly ACL[], ids: readonly Id[], work?: WorkMeter): number {
    let perms = 0;
    for (const group of this.#groupsOf(tenant)) {
      if (group.digestUser !== undefined && this.#isIn(group, ids))
        perms |= this.#permsByUser(acl, work).get(group.digestUser) ?? 0;
    }
    return perms;
  }

  #isIn({ untilMs, acl }: Group, ids: readonly Id[]): boolean {
    return this.#grants.of(acl, ids) !== 0 && (untilMs === undefined || this.#wallMs() < untilMs);
  }

  #groupsOf(tenant: Tenant): readonly Group[] {
    return this.#groups.getOrInsertComputed(tenant, groupMembers);
  }

  #permsByUser(acl: readonly ACL[], work: WorkMeter | undefined): PathMap<number> {
    const cached = this.#ofLongAcls.get(acl);
    if (cached !== undefined) return cached;
    const byUser = new PathMap<number>();
    for (const { id, perms } of acl) {
      work?.addText(id.id?.length ?? 0);
      const user = digestUserOf(id);
      if (user !== undefined) byUser.set(user, perms | (byUser.get(user) ?? 0));
    }
    if (acl.length > LONG_ACL_ENTRIES) this.#ofLongAcls.set(acl, byUser);
    return byUser;
  }
}

function groupMembers({ members }: Tenant): Group[] {
  const groups: Group[] = [];
  for (const { scheme, id, untilMs } of members) {
    const entry = { perms: Perms.ALL, id: { scheme, id } };
    const digestUser = digestUserOf(entry.id);
    const group = groups.find((other) => other.untilMs === untilMs && other.digestUser === digestUser);
    if (group === undefined) groups.push({ untilMs, digestUser, acl: [entry] });
    else group.acl.push(entry);
  }
  return groups;
}

function digestUserOf({ scheme, id }: Id): string | undefined {
  return scheme === "digest" ? id?.split(":", 1)[0] : undefined;
}
