/** What a server adds to the rules by which writes are judged: its limits, its sessions, and whom it tells of refusals. */
import type { OwnerRules } from "@vivarium/core/protocol";
import type { WriteRequest } from "./write-request.ts";

export interface WriteRules extends OwnerRules {
  /** Whether hard quotas refuse writes: `zookeeper.enforceQuota`. */
  enforceQuota: boolean;
  /**
   * How many bytes the paths of one session's ephemerals may take in the transaction that ends it; left out: any number.
   * That transaction is carried out at one go, and nobody else gets a turn meanwhile.
   */
  ephemeralPathBytes?: number | undefined;
  /** Told of an ephemeral beyond that limit, which is refused. */
  onTooManyEphemerals?: (sessionId: bigint) => void;
  /**
   * How large the ACLs of one transaction may be together; left out: as one may be. They alone can be larger than in its request,
   * and followers hang up on a leader whose proposal is too large.
   */
  aclBytes?: number;
  /** Told what is wrong with roles that somebody wants to write. */
  onBadRoles?: (problem: string) => void;
  /** Whether there is no memory for a write by which the tree grows by so many bytes: it is refused like one over a quota. */
  isOutOfMemory?: (bytes: number) => boolean;
  /** While `DataTree.heapBytes` is above this, writes that would add to it are refused likewise; left out: never. */
  heapBytes?: number;
  onOutOfHeap?: () => void;
  /** Told of a write beyond a quota of the subtree at `prefix`: "soft" lets it pass, "hard" refuses it. */
  onQuotaExceeded?: (prefix: string, kind: "soft" | "hard") => void;
  /**
   * Whether the session may write: OK, SESSIONEXPIRED or SESSIONMOVED. With `ephemeral` the session must be a global
   * one, and EPHEMERALONLOCALSESSION is possible too.
   */
  checkSession(request: WriteRequest, ephemeral: boolean): number;
}
