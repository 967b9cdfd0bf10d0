import type { ACL, Id } from "@vivarium/core/protocol";
import type { AuthProvider } from "../../plugin-api/index.ts";
import { PathMap } from "../maps/path-map.ts";
import type { WorkMeter } from "../work-meter.ts";

/** An ACL with more entries than this keeps its index for its lifetime. */
export const LONG_ACL_ENTRIES = 16;
/** The cache is cleared after this many results. */
const MAX_CACHED_RESULTS = 1 << 16;
const ALL_BITS = -1;

/** An index of ACL entries or of a caller's IDs. Keys are "scheme:id". */
interface Index {
  /** The permissions granted to world:anyone. */
  anyone: number;
  readonly literal: PathMap<number>;
  readonly others: ACL[];
  /** Caches the permissions that `others` grants to recently checked IDs. */
  matched: PathMap<number> | undefined;
}

/** A provider as the server holds it. Only built-in providers have the additional member. */
interface RegisteredProvider extends AuthProvider {
  /** True if `matches` is string equality, which allows indexed lookups in long ACLs. */
  readonly isLiteral?: boolean;
}

interface CallerCache {
  readonly index: Index;
  readonly results: WeakMap<readonly ACL[], number>;
}

/**
 * Computes the permissions that an ACL grants to a list of IDs. An attacker can create 35,000 ACL entries and 1,000
 * digest IDs and trigger 50,000 checks in one multi, so pairwise comparison is avoided:
 *
 * - Results are cached per pair of lists.
 * - For literal IDs (digests, tokens), the shorter list is looked up in an index of the longer one.
 * - Other IDs (addresses, SASL logins) are few per client. They are compared with each entry, and the result is cached
 *   for long ACLs.
 *
 * Invariants: both lists are immutable, providers are deterministic, and the caches are bounded.
 */
export class Grants {
  readonly #providers: Pick<PathMap<RegisteredProvider>, "get">;
  readonly #ofLongAcls = new WeakMap<readonly ACL[], Index>();
  #callers = new WeakMap<readonly Id[], CallerCache>();
  #resultCount = 0;

  constructor(providers: Pick<PathMap<RegisteredProvider>, "get">) {
    this.#providers = providers;
  }

  /** Returns a bitmask of Perms. */
  of(acl: readonly ACL[], ids: readonly Id[], work?: WorkMeter): number {
    const caller = this.#callers.get(ids) ?? this.#newCaller(ids);
    const cachedPerms = caller.results.get(acl);
    if (cachedPerms !== undefined) return cachedPerms;
    const perms = this.#granted(this.#ofLongAcls.get(acl) ?? this.#newIndex(acl, work), caller.index, work);
    caller.results.set(acl, perms);
    if (++this.#resultCount % MAX_CACHED_RESULTS === 0) this.#callers = new WeakMap();
    return perms;
  }

  #granted(acl: Index, caller: Index, work: WorkMeter | undefined): number {
    let perms = acl.anyone;
    const [smaller, larger] = acl.literal.size < caller.literal.size ? [acl, caller] : [caller, acl];
    for (const [key, bits] of smaller.literal) {
      work?.addText(key.length);
      perms |= bits & (larger.literal.get(key) ?? 0);
    }
    for (const { id } of caller.others) perms |= id.scheme === "super" ? ALL_BITS : this.#matched(acl, id, work);
    return perms;
  }

  #matched(index: Index, id: Id, work: WorkMeter | undefined): number {
    const { others, matched } = index;
    const cachedPerms = matched?.get(keyOf(id));
    if (cachedPerms !== undefined) return cachedPerms;
    const provider = this.#providers.get(id.scheme ?? "");
    let perms = 0;
    for (const { id: entryId, perms: bits } of others) {
      work?.add();
      if (entryId.scheme !== id.scheme || entryId.id === null || id.id === null) continue;
      if (provider?.matches(id.id, entryId.id)) perms |= bits;
    }
    if (matched !== undefined && matched.size > others.length) index.matched = new PathMap();
    index.matched?.set(keyOf(id), perms);
    return perms;
  }

  #newCaller(ids: readonly Id[]): CallerCache {
    const caller: CallerCache = {
      index: this.#indexOf(ids.map((id) => ({ perms: ALL_BITS, id }))),
      results: new WeakMap(),
    };
    this.#callers.set(ids, caller);
    return caller;
  }

  #newIndex(acl: readonly ACL[], work: WorkMeter | undefined): Index {
    const index = this.#indexOf(acl, work);
    if (acl.length > LONG_ACL_ENTRIES) {
      index.matched = new PathMap();
      this.#ofLongAcls.set(acl, index);
    }
    return index;
  }

  #indexOf(entries: readonly ACL[], work?: WorkMeter): Index {
    const index: Index = { anyone: 0, literal: new PathMap(), others: [], matched: undefined };
    for (const entry of entries) {
      const { id, perms } = entry;
      work?.addText(id.id?.length ?? 0);
      if (isAnyone(id)) {
        index.anyone |= perms;
      } else if (id.id !== null && this.#providers.get(id.scheme ?? "")?.isLiteral) {
        const key = keyOf(id);
        index.literal.set(key, perms | (index.literal.get(key) ?? 0));
      } else {
        index.others.push(entry);
      }
    }
    return index;
  }
}

export function isAnyone(id: Id): boolean {
  return id.scheme === "world" && id.id === "anyone";
}

function keyOf({ scheme, id }: Id): string {
  return `${scheme}:${id}`;
}
