/** Whether there is room for a write: in its quota, in its session, in memory. Who finds none gets QUOTAEXCEEDED. */
import { type ACL, QUOTA_PATH, quotaLimitsPath, quotaStatsPath, StatsTrack } from "@vivarium/core/protocol";
import type { ChangeRecords } from "./change-records.ts";
import type { DataTree } from "./data-tree.ts";
import { NONE } from "./node-store.ts";
import { writtenPathBytes } from "./owned-nodes.ts";
import { quotaExceeded } from "./quota.ts";
import type { WriteOp } from "./write-request.ts";
import type { WriteRules } from "./write-rules.ts";

export class WriteLimits {
  readonly #tree: DataTree;
  readonly #records: ChangeRecords;
  readonly #rules: WriteRules;

  constructor({ tree, records, rules }: { tree: DataTree; records: ChangeRecords; rules: WriteRules }) {
    this.#tree = tree;
    this.#records = records;
    this.#rules = rules;
  }

  /** Of a create or setACL. Nodes with an ACL that another one has need none. */
  isOutOfHeap({ path }: WriteOp, acl: readonly ACL[]): boolean {
    const limit = this.#rules.heapBytes;
    if (limit === undefined || this.#tree.heapBytes <= limit) return false;
    if (!path.startsWith(QUOTA_PATH) && this.#tree.acls.has(acl)) return false;
    this.#rules.onOutOfHeap?.();
    return true;
  }

  isOutOfMemory(bytes: number): boolean {
    return bytes > 0 && this.#rules.isOutOfMemory?.(bytes) === true;
  }

  hasTooManyEphemerals(sessionId: bigint, op: WriteOp, path: string): boolean {
    const limit = this.#rules.ephemeralPathBytes;
    if (limit === undefined) return false;
    const pathLength = op.pathEnd - op.pathAt + path.length - op.path.length;
    const isTooMuch = this.#records.ephemeralPathBytes(sessionId) + writtenPathBytes(pathLength) > limit;
    if (isTooMuch) this.#rules.onTooManyEphemerals?.(sessionId);
    return isTooMuch;
  }

  /** Judged by what is committed, as in Apache: a burst of writes may pass a limit by what is still under way. */
  isOverQuota(path: string, count: number, bytes: number): boolean {
    if (!this.#rules.enforceQuota) return false;
    const prefix = this.#tree.quotas.prefixOf(path);
    if (prefix === undefined) return false;
    const { nodes } = this.#tree;
    const limits = nodes.findPath(quotaLimitsPath(prefix));
    const stats = nodes.findPath(quotaStatsPath(prefix));
    if (limits === NONE || stats === NONE) return false;
    const [limit, now] = [StatsTrack.parse(nodes.data(limits)), StatsTrack.parse(nodes.data(stats))];
    const exceeded = quotaExceeded(limit, now, { count, bytes });
    if (exceeded !== undefined) this.#rules.onQuotaExceeded?.(prefix, exceeded);
    return exceeded === "hard";
  }
}
