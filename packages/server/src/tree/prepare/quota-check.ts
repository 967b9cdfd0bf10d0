import { quotaStatsPath, type Tenant, type TxnBody, UNLIMITED, type Zxid } from "@vivarium/core/protocol";
import { isInTenantsNode, type TenantView } from "../acl/tenants.ts";
import type { DataTree } from "../data-tree.ts";
import { type Limits, quotaExceeded, type Size, subtreeSize } from "../quota.ts";
import type { ChangeRecords } from "./change-records.ts";
import { PendingQuotas } from "./pending-quotas.ts";
import type { WriteRules } from "./write-rules.ts";

/**
 * The number of ephemeral nodes by which a multi may exceed a node limit, if it finds a free node. A queue's consumer
 * creates two to claim an item, and a full queue could otherwise never drain.
 */
const EPHEMERAL_OVERDRAFT = 2;

export interface QuotaCheckOptions {
  tree: DataTree;
  records: ChangeRecords;
  rules: WriteRules;
  /** The tenants for the next operation. */
  tenants: TenantView;
}

/** What one request adds to a subtree that has a quota. */
interface Growth {
  readonly root: string;
  readonly limits: Limits;
  /** Whether the limits are a tenant's, as opposed to those under /zookeeper/quota. */
  readonly isTenant: boolean;
  count: number;
  bytes: number;
  ephemerals: number;
  /** The totals after each operation that adds something, with the index of its part of the request. */
  readonly steps: (Size & { readonly part: number })[];
}

/**
 * Checks writes against quotas and the limits of tenants. The usage includes the writes in flight. A request is judged
 * by its net effect on each quantity, so one that adds nothing passes even if the subtree is over its limit.
 */
export class QuotaCheck {
  /** The part of a multi that is being validated, or undefined outside a multi. */
  part: number | undefined = undefined;
  readonly #tree: DataTree;
  readonly #records: ChangeRecords;
  readonly #rules: WriteRules;
  readonly #quotas: PendingQuotas;
  readonly #tenants: TenantView;
  /** The growth of the current request, by the root of a quota or the name of a tenant. */
  readonly #growths = new Map<string, Growth>();

  constructor({ tree, records, rules, tenants }: QuotaCheckOptions) {
    this.#tenants = tenants;
    this.#tree = tree;
    this.#records = records;
    this.#rules = rules;
    this.#quotas = new PendingQuotas(tree);
  }

  get #isNeeded(): boolean {
    return !this.#tenants.isUnused || (this.#rules.enforceQuota && !this.#quotas.isEmpty);
  }

  /**
   * Whether a create or setData must be refused. Call it before the change is recorded. In a multi it only counts the
   * operation, and {@link judgeMulti} decides.
   */
  refuses(path: string, count: number, bytes: number, isEphemeral: boolean, zxid: Zxid): boolean {
    if (!this.#isNeeded) return false;
    this.#count(path, count, bytes, isEphemeral);
    return this.part === undefined && this.#judge(zxid) !== undefined;
  }

  /** Counts a delete, which makes room for the other operations of its multi. */
  deleted(path: string, bytes: number, isEphemeral: boolean): void {
    if (this.part !== undefined && this.#isNeeded) this.#count(path, -1, -bytes, isEphemeral);
  }

  /** Call once all operations are recorded. Returns the first part that exceeds a hard limit, if the whole multi does. */
  judgeMulti(zxid: Zxid): number | undefined {
    return this.#growths.size === 0 ? undefined : this.#judge(zxid);
  }

  /** Call at the end of each request, with its transaction unless that is an error. */
  prepared(zxid: Zxid, body: TxnBody | undefined): void {
    this.part = undefined;
    if (this.#growths.size > 0) this.#growths.clear();
    if (this.#rules.enforceQuota && body !== undefined) this.#quotas.add(zxid, body);
  }

  applied(zxid: Zxid): void {
    this.#quotas.applied(zxid);
    if (!this.#records.sizes.isEmpty && !this.#isNeeded) this.#records.sizes.clear();
  }

  #count(path: string, count: number, bytes: number, isEphemeral: boolean): void {
    const tenant = this.#tenants.of(path);
    if (tenant !== undefined && (tenant.limits.znodes ?? tenant.limits.bytes) !== undefined) {
      const growth = this.#growths.getOrInsertComputed(tenant.name, () =>
        noGrowth(tenant.path, limitsOf(tenant), true),
      );
      this.#grow(growth, count, bytes, isEphemeral);
    }
    const root = this.#rules.enforceQuota ? this.#quotas.rootOf(path) : undefined;
    // Any client can set a quota above a tenant's root, so that must not limit the tenant or changes to its definition.
    if (root === undefined || root.length < (tenant?.path.length ?? 0) || isInTenantsNode(path)) return;
    const growth = this.#growths.getOrInsertComputed(root, () => noGrowth(root, this.#quotas.limitsOf(root), false));
    this.#grow(growth, count, bytes, isEphemeral);
  }

  #grow(growth: Growth, count: number, bytes: number, isEphemeral: boolean): void {
    growth.count += count;
    growth.bytes += bytes;
    if (isEphemeral) growth.ephemerals += count;
    if (count > 0 || bytes > 0) growth.steps.push({ part: this.part ?? 0, count: growth.count, bytes: growth.bytes });
  }

  #judge(zxid: Zxid): number | undefined {
    const growths = [...this.#growths.values()].filter(({ count, bytes }) => count > 0 || bytes > 0);
    const roots = growths.map(({ root }) => root);
    // Each measurement reads all pending changes, so a new leader measures its tenants together.
    if (roots.length > 0 && this.#records.sizes.isEmpty) for (const { path } of this.#tree.tenants) roots.push(path);
    this.#records.sizes.measure(roots, zxid);
    let failedAt: number | undefined;
    for (const growth of growths) {
      const usage = this.#usageBefore(growth);
      if (usage === undefined) continue;
      const { root, limits, ephemerals } = growth;
      const mayOverdraw = ephemerals > 0 && usage.count < limits.countHardLimit;
      const overdraft = mayOverdraw ? Math.min(ephemerals, EPHEMERAL_OVERDRAFT) : 0;
      // What a later operation takes back does not count against an earlier one.
      const exceededBy = ({ count, bytes }: Size) =>
        quotaExceeded(limits, usage, {
          count: Math.min(count, growth.count) - overdraft,
          bytes: Math.min(bytes, growth.bytes),
        });
      const kind = exceededBy(growth);
      if (kind !== undefined) this.#rules.onQuotaExceeded?.(root, kind);
      const step = kind === "hard" ? growth.steps.find((each) => exceededBy(each) === "hard") : undefined;
      if (step !== undefined) failedAt = Math.min(step.part, failedAt ?? step.part);
    }
    return failedAt;
  }

  /** The usage after all earlier transactions. Undefined if the quota has no stats node, which turns it off. */
  #usageBefore(growth: Growth): Size | undefined {
    const { root } = growth;
    const pending = this.#records.sizes.of(root);
    // The operations of a multi are already recorded.
    const size = this.part === undefined ? pending : minus(pending, growth);
    if (growth.isTenant) return size;
    const statsPath = quotaStatsPath(root);
    const stats = this.#records.find(statsPath);
    if (stats === undefined) return undefined;
    const { nodes, quotas, lastProcessedZxid } = this.#tree;
    // A new stats node starts with the real size. Later it can differ, because clients may write to it.
    if (stats.czxid > lastProcessedZxid) return size;
    return minus(size, minus(subtreeSize(nodes, root), quotas.trackOf(nodes.findPath(statsPath))));
  }
}

function limitsOf({ limits: { znodes = UNLIMITED, bytes = UNLIMITED } }: Tenant): Limits {
  return { count: UNLIMITED, bytes: UNLIMITED, countHardLimit: znodes, byteHardLimit: bytes };
}

function noGrowth(root: string, limits: Limits, isTenant: boolean): Growth {
  return { root, limits, isTenant, count: 0, bytes: 0, ephemerals: 0, steps: [] };
}

function minus(a: Size, b: Size): Size {
  return { count: a.count - b.count, bytes: a.bytes - b.bytes };
}
