import { type BorrowedBytes, utf8Read } from "@vivarium/core/jute";
import {
  formatTenant,
  PROC_PATH,
  parentPath,
  parseTenant,
  QUOTA_PATH,
  TENANTS_PATH,
  type Tenant,
  TenantError,
} from "@vivarium/core/protocol";
import { SubtreeMap } from "../maps/subtree-map.ts";

/** The tenants at one point in the log. */
export interface TenantView {
  /** Whether there is neither a tenant nor the node /zookeeper/tenants. No path then needs a lookup. */
  readonly isUnused: boolean;
  /** Returns the tenant whose subtree contains the path. The node need not exist. */
  of(path: string): Tenant | undefined;
}

const NO_TENANTS: readonly Tenant[] = [];

/**
 * The tenants of a tree, by name and by path. A {@link Tenant} is immutable: a change replaces the object.
 *
 * Invariant: the cost of a lookup or a change does not grow with the number of tenants.
 *
 * @see docs/operations/tenants.md
 */
export class Tenants implements TenantView {
  /** Whether the node /zookeeper/tenants exists. */
  hasParentNode = false;
  /** Called when a transaction has added or changed a tenant. It must not use the tree. */
  onChanged: ((tenant: Tenant) => void) | null = null;
  readonly #byName = new Map<string, Tenant>();
  /** A list has several tenants only if their definitions were stored without validation. */
  readonly #byPath: SubtreeMap<readonly Tenant[]>;
  /** The tenants below each ancestor of a tenant's root, except "/". */
  readonly #below = new Map<string, Set<Tenant>>();
  /** At least the length of the longest root. */
  #maxPathLength = 0;

  constructor(hashSeed?: number) {
    this.#byPath = new SubtreeMap(hashSeed);
  }

  get isEmpty(): boolean {
    return this.#byName.size === 0;
  }

  get isUnused(): boolean {
    return !this.hasParentNode && this.isEmpty;
  }

  get size(): number {
    return this.#byName.size;
  }

  /** Includes the removed tenants. */
  [Symbol.iterator](): IterableIterator<Tenant> {
    return this.#byName.values();
  }

  get(name: string): Tenant | undefined {
    return this.#byName.get(name);
  }

  of(path: string): Tenant | undefined {
    return soleTenant(this.containing(path));
  }

  /** Returns the tenants whose root is at or above the path, deepest first. */
  containing(path: string): readonly Tenant[] {
    if (this.isEmpty) return NO_TENANTS;
    let tenants = NO_TENANTS;
    for (const { top, value } of this.#byPath.candidates(path.slice(0, this.#maxPathLength + 1))) {
      if (path.startsWith(top)) tenants = tenants.length === 0 ? value : [...tenants, ...value];
    }
    return tenants;
  }

  /** Returns the tenants whose root is below the path, which must not be "/". */
  below(path: string): Iterable<Tenant> {
    return path.length < this.#maxPathLength ? (this.#below.get(path) ?? NO_TENANTS) : NO_TENANTS;
  }

  /** Whether a child of the node at this path can be a tenant's root or {@link isReserved}. */
  mayHaveBoundaryBelow(path: string): boolean {
    return (
      !this.isUnused &&
      (path === "/" || path.startsWith(PROC_PATH) || this.#below.has(path.slice(0, this.#maxPathLength)))
    );
  }

  /** Adds or replaces the tenant of this name, or deletes it if `tenant` is undefined. */
  set(name: string, tenant: Tenant | undefined): void {
    this.#delete(name);
    if (tenant === undefined) return;
    const { path } = tenant;
    this.#byName.set(name, tenant);
    this.#byPath.set(path, [...(this.#byPath.get(path) ?? []), tenant]);
    for (let above = parentPath(path); above !== ""; above = parentPath(above))
      this.#below.set(above, (this.#below.get(above) ?? new Set<Tenant>()).add(tenant));
    this.#maxPathLength = Math.max(this.#maxPathLength, path.length);
  }

  #delete(name: string): void {
    const tenant = this.#byName.get(name);
    if (tenant === undefined) return;
    const { path } = tenant;
    this.#byName.delete(name);
    const others = this.#byPath.get(path)?.filter((other) => other !== tenant) ?? [];
    if (others.length === 0) this.#byPath.delete(path);
    else this.#byPath.set(path, others);
    for (let above = parentPath(path); above !== ""; above = parentPath(above)) {
      const below = this.#below.get(above);
      below?.delete(tenant);
      if (below?.size === 0) this.#below.delete(above);
    }
  }
}

/** Returns the tenant of a path, given all that contain it. A path that several tenants claim has no members. */
export function soleTenant(containing: readonly Tenant[]): Tenant | undefined {
  const [first] = containing;
  return first === undefined || containing.length === 1 ? first : { ...first, members: [] };
}

/** Whether the path is /zookeeper/tenants or lies below it. */
export function isInTenantsNode(path: string): boolean {
  return path.startsWith(TENANTS_PATH) && (path.length === TENANTS_PATH.length || path[TENANTS_PATH.length] === "/");
}

/** Returns the name of the tenant that the node at this path defines, if it is a child of /zookeeper/tenants. */
export function definedTenant(path: string): string | undefined {
  const nameStart = TENANTS_PATH.length + 1;
  const isChild = path.length > nameStart && isInTenantsNode(path) && !path.includes("/", nameStart);
  return isChild ? path.slice(nameStart) : undefined;
}

/**
 * Whether only the superuser may use a path. That holds for the definitions, which contain password hashes, and for the
 * quota nodes of a tenant's subtree, with which any client could limit or observe the tenant.
 */
export function isReserved(tenants: TenantView, path: string): boolean {
  if (isInTenantsNode(path)) return true;
  return path.startsWith(QUOTA_PATH) && tenants.of(path.slice(QUOTA_PATH.length)) !== undefined;
}

/** @throws TenantError */
export function readTenant(name: string, data: BorrowedBytes | null): Tenant {
  return parseTenant(name, textOf(data));
}

/**
 * Reads a definition that may have been stored without validation. An invalid one that still names a path yields a tenant
 * without members, so that its subtree stays closed.
 */
export function readStoredTenant(
  name: string,
  data: BorrowedBytes | null,
): { tenant: Tenant | undefined; problem: string | undefined } {
  try {
    return { tenant: readTenant(name, data), problem: undefined };
  } catch (error) {
    if (!(error instanceof TenantError)) throw error;
    return { tenant: closedTenant(name, textOf(data)), problem: error.message };
  }
}

function closedTenant(name: string, text: string): Tenant | undefined {
  try {
    const path: unknown = JSON.parse(text)?.path;
    // Formatting a deeply nested value would overflow the stack.
    if (typeof path !== "string") return undefined;
    const tenant: Tenant = { name, path, members: [], limits: {}, isRemoved: false };
    // Only the path is validated, because the name may be what is invalid.
    parseTenant("any", formatTenant(tenant));
    return tenant;
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TenantError) return undefined;
    throw error;
  }
}

function textOf(data: BorrowedBytes | null): string {
  return data === null ? "" : utf8Read(data, 0, data.length);
}
