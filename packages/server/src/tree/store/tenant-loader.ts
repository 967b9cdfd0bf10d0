import { TENANTS_PATH, type Tenant } from "@vivarium/core/protocol";
import { definedTenant, readStoredTenant, type Tenants } from "../acl/tenants.ts";
import { NONE, type NodeId, type NodeStore } from "./node-store.ts";

/** Called for a stored definition that is invalid, or whose subtree overlaps another tenant's. */
export type OnInvalidTenant = (name: string, problem: string) => void;

/** Keeps {@link Tenants} equal to the children of /zookeeper/tenants. */
export class TenantLoader {
  readonly #nodes: NodeStore;
  readonly #tenants: Tenants;
  readonly #onInvalid: OnInvalidTenant | undefined;

  constructor(nodes: NodeStore, tenants: Tenants, onInvalid: OnInvalidTenant | undefined) {
    this.#nodes = nodes;
    this.#tenants = tenants;
    this.#onInvalid = onInvalid;
  }

  /** Reads all definitions. */
  reload(): void {
    const nodes = this.#nodes;
    for (const { name } of this.#tenants) this.#tenants.set(name, undefined);
    const parent = nodes.findPath(TENANTS_PATH);
    this.#tenants.hasParentNode = parent !== NONE;
    if (parent === NONE) return;
    for (let child = nodes.firstChild(parent); child !== NONE; child = nodes.nextSibling(child))
      this.#load(nodes.name(child), child);
  }

  /** Call after the node at or below /zookeeper/tenants is created, changed or deleted. */
  changed(path: string): void {
    const name = definedTenant(path);
    const node = this.#nodes.findPath(path);
    if (path === TENANTS_PATH && this.#tenants.hasParentNode !== (node !== NONE)) this.reload();
    if (name === undefined) return;
    if (node === NONE) return this.#tenants.set(name, undefined);
    const tenant = this.#load(name, node);
    if (tenant !== undefined) this.#tenants.onChanged?.(tenant);
  }

  #load(name: string, node: NodeId): Tenant | undefined {
    const tenants = this.#tenants;
    const { tenant, problem } = readStoredTenant(name, this.#nodes.data(node));
    tenants.set(name, undefined);
    const [other] = tenant === undefined ? [] : [...tenants.containing(tenant.path), ...tenants.below(tenant.path)];
    tenants.set(name, tenant);
    if (problem !== undefined) this.#onInvalid?.(name, problem);
    else if (other !== undefined) this.#onInvalid?.(name, `its subtree overlaps that of the tenant ${other.name}`);
    return tenant;
  }
}
