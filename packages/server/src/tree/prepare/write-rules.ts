import type { OwnerRules } from "@vivarium/core/protocol";
import type { WriteRequest } from "./write-request.ts";

/** The server-specific inputs to write validation: limits, session checks, and callbacks for rejected writes. */
export interface WriteRules extends OwnerRules {
  /** Whether hard quotas refuse writes: `zookeeper.enforceQuota`. */
  enforceQuota: boolean;
  /**
   * The maximum total size of one session's ephemeral paths in its closeSession transaction, which blocks the event
   * loop while it is applied. Default: no limit.
   */
  ephemeralPathBytes?: number | undefined;
  /** Called when an ephemeral node is rejected because of that limit. */
  onTooManyEphemerals?: (sessionId: bigint) => void;
  /**
   * The maximum total size of the ACLs in one transaction. Default: the limit for a single ACL. Only ACLs can grow
   * between request and transaction, and followers disconnect from a leader whose proposal is too large.
   */
  aclBytes?: number;
  /** Whether a member is known to run Apache ZooKeeper, which ignores roles. */
  hasApacheMember?: (() => boolean) | undefined;
  /** Called with the reason when a role definition is rejected. */
  onBadRoles?: (problem: string) => void;
  /** Returns the ID of a member that is known not to enforce tenants, if there is one. */
  memberWithoutTenants?: (() => number | undefined) | undefined;
  /** Called with the reason when a write to /zookeeper/tenants is rejected. */
  onBadTenant?: (path: string, problem: string) => void;
  /** Whether there is too little memory for the tree to grow by `bytes`. Such a write fails with QUOTAEXCEEDED. */
  isOutOfMemory?: (bytes: number) => boolean;
  /**
   * While `DataTree.heapBytes` exceeds this, writes that would increase it fail with QUOTAEXCEEDED. Default: no limit.
   */
  heapBytes?: number;
  onOutOfHeap?: () => void;
  /**
   * Called when a write exceeds the quota of the subtree at `prefix`. A "soft" limit allows the write, and a "hard"
   * limit rejects it.
   */
  onQuotaExceeded?: (prefix: string, kind: "soft" | "hard") => void;
  /**
   * Whether the session may write: OK, SESSIONEXPIRED or SESSIONMOVED. With `ephemeral` the session must be a global
   * one, and EPHEMERALONLOCALSESSION is possible too.
   */
  checkSession(request: WriteRequest, ephemeral: boolean): number;
}
