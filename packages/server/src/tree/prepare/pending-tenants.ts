import type { Tenant, Zxid } from "@vivarium/core/protocol";
import { soleTenant, Tenants, type TenantView } from "../acl/tenants.ts";

interface Change {
  readonly zxid: Zxid;
  readonly name: string;
  /** Undefined if the definition is deleted. */
  readonly tenant: Tenant | undefined;
}

/**
 * The tenants as they will be once all prepared transactions are applied. A write must be judged by the tenants that precede
 * it in the log. Otherwise it could commit after its client has lost its membership.
 */
export class PendingTenants implements TenantView {
  readonly #applied: Tenants;
  /** The pending changes, oldest first. */
  readonly #changes: Change[] = [];
  /** The number of pending changes for each name. They hide the applied tenant of that name. */
  readonly #changeCounts = new Map<string, number>();
  /** The result of the latest pending change for each name. */
  readonly #latest: Tenants;

  constructor(applied: Tenants, hashSeed?: number) {
    this.#applied = applied;
    this.#latest = new Tenants(hashSeed);
  }

  get isUnused(): boolean {
    return this.#applied.isUnused && this.#changes.length === 0;
  }

  get(name: string): Tenant | undefined {
    return (this.#changeCounts.has(name) ? this.#latest : this.#applied).get(name);
  }

  of(path: string): Tenant | undefined {
    if (this.#changes.length === 0) return this.#applied.of(path);
    return soleTenant([...this.#merged((tenants) => tenants.containing(path))]);
  }

  /** Yields the tenants whose root is at, above or below the path, which must not be "/". */
  *overlapping(path: string): Generator<Tenant, void, void> {
    yield* this.#merged((tenants) => tenants.containing(path));
    yield* this.#merged((tenants) => tenants.below(path));
  }

  *#merged(select: (tenants: Tenants) => Iterable<Tenant>): Generator<Tenant, void, void> {
    yield* select(this.#latest);
    for (const tenant of select(this.#applied)) if (!this.#changeCounts.has(tenant.name)) yield tenant;
  }

  add(zxid: Zxid, name: string, tenant: Tenant | undefined): void {
    this.#changes.push({ zxid, name, tenant });
    this.#changeCounts.set(name, (this.#changeCounts.get(name) ?? 0) + 1);
    this.#latest.set(name, tenant);
  }

  /** Discards the changes of a multi that has failed. */
  rollback(zxid: Zxid): void {
    if (this.#changes.at(-1)?.zxid !== zxid) return;
    const first = this.#changes.findLastIndex((change) => change.zxid !== zxid) + 1;
    this.#drop(this.#changes.splice(first));
    for (const { name, tenant } of this.#changes) this.#latest.set(name, tenant);
  }

  /** Drops the changes up to `zxid`, which the tree has now applied. */
  applied(zxid: Zxid): void {
    if (this.#changes.length === 0) return;
    const later = this.#changes.findIndex((change) => change.zxid > zxid);
    this.#drop(this.#changes.splice(0, later === -1 ? this.#changes.length : later));
  }

  #drop(changes: readonly Change[]): void {
    for (const { name } of changes) {
      const count = (this.#changeCounts.get(name) ?? 0) - 1;
      this.#changeCounts.set(name, count);
      if (count > 0) continue;
      this.#changeCounts.delete(name);
      this.#latest.set(name, undefined);
    }
  }
}
