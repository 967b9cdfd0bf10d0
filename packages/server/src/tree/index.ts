/** The replicated state: znodes, watches, ACLs, quotas, digest. Pure: no I/O, no clock. */

export type { AuthContext, AuthId, AuthProvider, AuthResult } from "../plugin-api/index.ts";
export { AclTable, OPEN_ACL_ID } from "./acl/acl-table.ts";
export {
  AuthRegistry,
  bytesOfIds,
  hasPathRules,
  isSuperuser,
  maskDigests,
  type PathRules,
  withIds,
} from "./acl/auth-registry.ts";
export { DigestProvider, type DigestProviderOptions } from "./acl/digest-provider.ts";
export { EnsembleProvider } from "./acl/ensemble-provider.ts";
export { KeyProvider } from "./acl/key-provider.ts";
export { Roles, RolesError, type Rule } from "./acl/roles.ts";
export { SaslProvider, type SaslProviderOptions } from "./acl/sasl-provider.ts";
export { definedTenant, readStoredTenant, Tenants, type TenantView } from "./acl/tenants.ts";
export { type AlternativeNameRule, X509Provider, type X509ProviderOptions } from "./acl/x509-provider.ts";
export { DataTree, type DataTreeOptions, type TxnResult, ZNODE_BYTES } from "./data-tree.ts";
export { type Crc32, crc32 } from "./digest/crc32.ts";
export type { ExactnessListener } from "./digest/exactness.ts";
export {
  type DigestEvidence,
  judgeMismatches,
  type Mismatch,
  type MismatchVerdict,
} from "./digest/judge-mismatches.ts";
export { TreeDigest } from "./digest/tree-digest.ts";
export { heapOfAcl, heapOfPath, SHARED_WATCH_BYTES } from "./heap-size.ts";
export type { Hints } from "./hints.ts";
export { PathMap } from "./maps/path-map.ts";
export { SubtreeMap } from "./maps/subtree-map.ts";
export { mixHash } from "./maps/text-hash.ts";
export type { ChangeRecord } from "./prepare/change-records.ts";
export { EntryMemory } from "./prepare/entry-memory.ts";
export { MultiDraft, type PrepareContext } from "./prepare/multi-draft.ts";
export { Prepare, type PrepareOptions } from "./prepare/prepare.ts";
export type { Prepared } from "./prepare/txn-draft.ts";
export {
  createsEphemeral,
  readMultiOp,
  readWriteOp,
  type WriteOp,
  type WriteRequest,
} from "./prepare/write-request.ts";
export type { WriteRules } from "./prepare/write-rules.ts";
export { type MultiReadLimits, MultiReadMeter, NO_MULTI_READ_LIMITS } from "./reads/multi-read-meter.ts";
export { writeChildren, writeData, writeStat } from "./reads/node-reply.ts";
export { MAX_PAGE_CHILDREN } from "./reads/page-weight.ts";
export { PARSED_BYTE_WEIGHT, readWeight } from "./reads/read-weight.ts";
export { type Caller, type ReadableTree, Reads } from "./reads/reads.ts";
export { SnapshotLoader } from "./snapshot/snapshot-loader.ts";
export { Kind } from "./store/node-record.ts";
export { NONE, type NodeId, type NodeStore, ROOT } from "./store/node-store.ts";
export type { ChildKey } from "./store/sorted-children.ts";
export type { ChangeRecorder } from "./watches/change-recorder.ts";
export { type WatchEvent, type Watcher, WatchIndex, WatchMode } from "./watches/watch-index.ts";
export { WatchTable } from "./watches/watch-table.ts";
export type { StepKind, WorkMeter } from "./work-meter.ts";
export { writeResult } from "./write-result.ts";
