import type { Borrowed, BorrowedBytes, Writer } from "@vivarium/core/jute";
import {
  type ACL,
  CONTAINER_OWNER,
  type CreateContainerTxn,
  type CreateTTLTxn,
  type CreateTxn,
  ErrorCode,
  isCreateMode,
  isEphemeral,
  isQuotaNode,
  isSequential,
  isSpecialPath,
  isTtl,
  isValidQuotaNode,
  MAX_ACL_BYTES,
  MAX_TTL_MS,
  nextVersion,
  nodeKind,
  OPEN_ACL_UNSAFE,
  OpCode,
  ownerTtlMs,
  Perms,
  pathProblem,
  ROLES_PATH,
  requestedSequence,
  sequenceSuffix,
  type TxnBody,
  type TxnHeader,
  ttlOwner,
  type Zxid,
} from "@vivarium/core/protocol";
import { type AuthRegistry, bytesOfAcl } from "../acl/auth-registry.ts";
import { Roles, RolesError } from "../acl/roles.ts";
import { isInTenantsNode } from "../acl/tenants.ts";
import type { DataTree } from "../data-tree.ts";
import type { Hints } from "../hints.ts";
import { Kind } from "../store/node-record.ts";
import type { ChangeRecord, ChangeRecords } from "./change-records.ts";
import { PendingRoles } from "./pending-roles.ts";
import { PendingTenants } from "./pending-tenants.ts";
import { QuotaCheck } from "./quota-check.ts";
import { TenantWrites } from "./tenant-writes.ts";
import type { TxnDraft } from "./txn-draft.ts";
import { WriteLimits } from "./write-limits.ts";
import type { WriteOp, WriteRequest } from "./write-request.ts";
import type { WriteRules } from "./write-rules.ts";

export interface WriteValidatorOptions {
  tree: DataTree;
  records: ChangeRecords;
  auth: AuthRegistry;
  rules: WriteRules;
}

/**
 * Validates one write operation against the pending state of the tree. A rejected operation returns an ErrorCode and
 * changes nothing. An accepted one appends its transaction body to the entry and updates the change records.
 *
 * The order of the checks is part of the protocol: a request with several errors must fail with the same code as in
 * Apache.
 *
 * @see PrepRequestProcessor.pRequest2Txn
 */
export class WriteValidator {
  /** The tenants for the next operation. */
  readonly tenants: PendingTenants;
  readonly #tenantWrites: TenantWrites;
  readonly #pendingRoles = new PendingRoles();
  readonly quotas: QuotaCheck;
  readonly #tree: DataTree;
  readonly #records: ChangeRecords;
  readonly #auth: AuthRegistry;
  readonly #rules: WriteRules;
  readonly #limits: WriteLimits;

  constructor(options: WriteValidatorOptions) {
    this.#tree = options.tree;
    this.#records = options.records;
    this.#auth = options.auth;
    this.#rules = options.rules;
    this.tenants = new PendingTenants(options.tree.tenants, options.tree.hashSeed);
    this.#tenantWrites = new TenantWrites({ ...options, tenants: this.tenants });
    this.#limits = new WriteLimits(options);
    this.quotas = new QuotaCheck({ ...options, tenants: this.tenants });
  }

  /** Returns the transaction body, or the ErrorCode with which the operation is rejected. */
  perform(op: WriteOp, request: WriteRequest, draft: TxnDraft): TxnBody | number {
    if (op.path === ROLES_PATH) return this.#performOnRoles(op, request, draft);
    if (this.tenants.isUnused && !isInTenantsNode(op.path)) return this.#perform(op, request, draft);
    const body = this.#tenantWrites.check(op, request) || this.#perform(op, request, draft);
    if (typeof body !== "number") this.#tenantWrites.accepted(body, draft.header.zxid);
    return body;
  }

  /** The roles for the next operation. */
  get roles(): Roles | null {
    return this.#pendingRoles.latest(this.#tree.roles);
  }

  /** Call once a transaction is applied to the tree. */
  applied(zxid: Zxid): void {
    this.#pendingRoles.applied(zxid);
    this.tenants.applied(zxid);
  }

  /** Discards the changes of a multi that has failed. */
  rollback(zxid: Zxid): void {
    this.#pendingRoles.rollback(zxid);
    this.tenants.rollback(zxid);
  }

  #performOnRoles(op: WriteOp, request: WriteRequest, draft: TxnDraft): TxnBody | number {
    const body = this.#checkRolesChange(op, request) || this.#perform(op, request, draft);
    if (typeof body === "number" || op.type === OpCode.check || op.type === OpCode.setACL) return body;
    this.#pendingRoles.add(draft.header.zxid, "data" in body ? Roles.parse(body.data) : null);
    return body;
  }

  #perform(op: WriteOp, request: WriteRequest, draft: TxnDraft): TxnBody | number {
    switch (op.type) {
      case OpCode.setData:
        return this.#setData(op, request, draft);
      case OpCode.delete:
        return this.#delete(op, request, draft);
      case OpCode.setACL:
        return this.#setACL(op, request, draft);
      case OpCode.check:
        return this.#check(op, request, draft);
      case OpCode.deleteContainer:
        return this.#deleteContainer(op, draft);
      default:
        return this.#create(op, request, draft);
    }
  }

  #create(op: WriteOp, request: WriteRequest, draft: TxnDraft): TxnBody | number {
    const errorCode = this.#checkCreateMode(op) || this.#rules.checkSession(request, isEphemeral(op.flags));
    if (errorCode !== ErrorCode.OK) return errorCode;
    if (op.nullPath) return ErrorCode.MARSHALLINGERROR;
    if (!hasParent(op.path)) return ErrorCode.BADARGUMENTS;
    const aclBytesBefore = draft.aclBytes;
    const acl = op.acl === OPEN_ACL_UNSAFE ? op.acl : this.#aclOf(op, request, draft);
    if (typeof acl === "number") return acl;
    const parent = this.#records.parentOf(op.path);
    if (parent === undefined) return ErrorCode.NONODE;
    if (!this.hasPermission(parent, Perms.CREATE, request)) return ErrorCode.NOAUTH;
    const path = isSequential(op.flags) ? op.path + sequenceSuffix(parent.cversion) : op.path;
    if (pathProblem(path) !== undefined) return ErrorCode.BADARGUMENTS;
    const node = this.#records.absent(path, isSequential(op.flags) ? undefined : op);
    if (node === undefined) return ErrorCode.NODEEXISTS;
    if (this.#tenantWrites.protectsRoot(path, request.authInfo)) return ErrorCode.NOAUTH;
    if (parent.kind === Kind.ephemeral) return ErrorCode.NOCHILDRENFOREPHEMERALS;
    if (isQuotaNode(path) && !isValidQuotaNode(path, op.data)) return ErrorCode.BADARGUMENTS;
    const dataLength = op.data === null ? 0 : op.data.length;
    const bytes = path.length + dataLength + draft.aclBytes - aclBytesBefore;
    // The op code takes precedence over the flags.
    const isOwned = isEphemeral(op.flags) && (op.type === OpCode.create || op.type === OpCode.create2);
    if (this.quotas.refuses(path, 1, dataLength, isOwned, draft.header.zxid)) return ErrorCode.QUOTAEXCEEDED;
    if (this.#limits.isOutOfMemory(bytes)) return ErrorCode.QUOTAEXCEEDED;
    if (this.#limits.isOutOfHeap(op, acl)) return ErrorCode.QUOTAEXCEEDED;
    if (isEphemeral(op.flags) && this.#limits.hasTooManyEphemerals(request.sessionId, op, path))
      return ErrorCode.QUOTAEXCEEDED;

    const { header } = draft;
    const start = draft.writer.length;
    const body = draft.write(createBody(op, path, acl, this.#nextCVersion(parent, path, request)));
    this.#records.changing(parent, header.zxid);
    parent.numChildren++;
    this.#growCVersion(parent, body.parentCVersion, header);
    this.#records.changing(node, header.zxid);
    const owner = ownerOf(op, request);
    node.initCreated(header.zxid, header.time, Kind[nodeKind(owner, this.#rules)], owner, acl, dataLength);
    this.#takeData(body, node, draft.writer, start);
    this.#records.changed(node);
    draft.hints = hintsOf(parent, node, parent.digest);
    return body;
  }

  /**
   * The parent's sequence counter after this create: incremented by one, unless the node name requests a higher value.
   */
  #nextCVersion(parent: ChangeRecord, path: string, request: WriteRequest): number {
    const requested = requestedSequence(path);
    if (requested > parent.cversion && this.hasPermission(parent, Perms.ADMIN, request)) return requested;
    return (parent.cversion + 1) | 0;
  }

  /**
   * Raises the parent's cversion, but never lowers it. This matches the tree, which ignores the lower value when the
   * counter overflows after 2147483647 creates.
   */
  #growCVersion(parent: ChangeRecord, cversion: number, header: TxnHeader): void {
    if (cversion > parent.cversion) {
      parent.cversion = cversion;
      parent.pzxid = header.zxid;
    }
    this.#records.changed(parent);
  }

  #checkCreateMode(op: WriteOp): number {
    if (!isCreateMode(op.flags)) return ErrorCode.BADARGUMENTS;
    const ttl = isTtl(op.flags);
    if (ttl && !this.#rules.extendedTypes) return ErrorCode.UNIMPLEMENTED;
    const valid = ttl ? op.ttlMs > 0 && op.ttlMs <= MAX_TTL_MS : op.ttlMs < 0 && op.type !== OpCode.createTTL;
    return valid ? ErrorCode.OK : ErrorCode.BADARGUMENTS;
  }

  #delete(op: WriteOp, request: WriteRequest, draft: TxnDraft): TxnBody | number {
    const errorCode = this.#rules.checkSession(request, false);
    if (errorCode !== ErrorCode.OK) return errorCode;
    if (op.nullPath) return ErrorCode.MARSHALLINGERROR;
    if (!hasParent(op.path) || isSpecialPath(op.path)) return ErrorCode.BADARGUMENTS;
    const parent = this.#records.parentOf(op.path);
    if (parent === undefined) return ErrorCode.NONODE;
    if (!this.hasPermission(parent, Perms.DELETE, request)) return ErrorCode.NOAUTH;
    if (this.#tenantWrites.protectsRoot(op.path, request.authInfo)) return ErrorCode.NOAUTH;
    const node = this.#records.find(op.path);
    if (node === undefined) return ErrorCode.NONODE;
    if (!isExpected(node.version, op.version)) return ErrorCode.BADVERSION;
    if (node.numChildren > 0) return ErrorCode.NOTEMPTY;
    return this.#remove(OpCode.delete, node, parent, draft);
  }

  /**
   * Validates a delete by the reaper. The node may have been replaced or used since the reaper chose it, in which case
   * it is kept.
   */
  #deleteContainer(op: WriteOp, draft: TxnDraft): TxnBody | number {
    if (!hasParent(op.path) || isSpecialPath(op.path)) return ErrorCode.BADARGUMENTS;
    const node = this.#records.find(op.path);
    if (node === undefined) return ErrorCode.NONODE;
    if (node.numChildren > 0) return ErrorCode.NOTEMPTY;
    if (!this.#isReapable(node, draft.header.time)) return ErrorCode.BADVERSION;
    if (this.#tenantWrites.protectsRoot(op.path, [])) return ErrorCode.NOAUTH;
    const parent = this.#records.parentOf(op.path);
    if (parent === undefined) return ErrorCode.NONODE;
    return this.#remove(OpCode.deleteContainer, node, parent, draft);
  }

  #isReapable(node: ChangeRecord, nowMs: number): boolean {
    if (node.kind === Kind.container) return true;
    return node.kind === Kind.ttl && nowMs - node.mtime > ownerTtlMs(node.owner);
  }

  #remove(
    type: typeof OpCode.delete | typeof OpCode.deleteContainer,
    node: ChangeRecord,
    parent: ChangeRecord,
    draft: TxnDraft,
  ): TxnBody {
    const body = draft.write({ type, path: node.path });
    this.quotas.deleted(node.path, node.dataLength, node.kind === Kind.ephemeral);
    this.#records.remove(node, parent, draft.header.zxid);
    return body;
  }

  #setData(op: WriteOp, request: WriteRequest, draft: TxnDraft): TxnBody | number {
    const errorCode = this.#rules.checkSession(request, false);
    if (errorCode !== ErrorCode.OK) return errorCode;
    const node = this.#records.find(op.path, op);
    // The path of an existing node is always valid, except for "" as an alias of the root.
    if (node === undefined || op.path === "") {
      return pathProblem(op.path) === undefined ? ErrorCode.NONODE : ErrorCode.BADARGUMENTS;
    }
    if (!this.hasPermission(node, Perms.WRITE, request)) return ErrorCode.NOAUTH;
    if (isQuotaNode(op.path) && !isValidQuotaNode(op.path, op.data)) return ErrorCode.BADARGUMENTS;
    const dataLength = op.data === null ? 0 : op.data.length;
    if (this.quotas.refuses(op.path, 0, dataLength - node.dataLength, false, draft.header.zxid))
      return ErrorCode.QUOTAEXCEEDED;
    if (!isExpected(node.version, op.version)) return ErrorCode.BADVERSION;
    const version = nextVersion(node.version);
    if (this.#limits.isOutOfMemory(dataLength - node.dataLength)) return ErrorCode.QUOTAEXCEEDED;
    return this.writeData(OpCode.setData, node, { data: op.data, version }, draft);
  }

  /** Records a data change with the given version, for setData and reconfig. */
  writeData(
    type: typeof OpCode.setData | typeof OpCode.reconfig,
    node: ChangeRecord,
    to: { data: BorrowedBytes | null; version: number },
    draft: TxnDraft,
  ): TxnBody {
    const { data, version } = to;
    const { header } = draft;
    const start = draft.writer.length;
    const body = draft.write({ type, path: node.path, data, version });
    this.#records.changing(node, header.zxid);
    node.version = version;
    node.mtime = header.time;
    node.mzxid = header.zxid;
    node.dataLength = data === null ? 0 : data.length;
    this.#takeData(body, node, draft.writer, start);
    this.#records.changed(node);
    draft.hints = hintsOf(node, node, 0);
    return body;
  }

  #setACL(op: WriteOp, request: WriteRequest, draft: TxnDraft): TxnBody | number {
    const errorCode = this.#rules.checkSession(request, false);
    if (errorCode !== ErrorCode.OK) return errorCode;
    if (pathProblem(op.path) !== undefined) return ErrorCode.BADARGUMENTS;
    const acl = this.#aclOf(op, request, draft);
    if (typeof acl === "number") return acl;
    const node = this.#records.find(op.path);
    if (node === undefined) return ErrorCode.NONODE;
    if (!this.hasPermission(node, Perms.ADMIN, request)) return ErrorCode.NOAUTH;
    if (!isExpected(node.aversion, op.version)) return ErrorCode.BADVERSION;
    if (acl !== OPEN_ACL_UNSAFE && this.#limits.isOutOfMemory(draft.aclBytes)) return ErrorCode.QUOTAEXCEEDED;
    if (this.#limits.isOutOfHeap(op, acl)) return ErrorCode.QUOTAEXCEEDED;
    const body = draft.write({ type: OpCode.setACL, path: node.path, acl, version: nextVersion(node.aversion) });
    this.#records.changing(node, draft.header.zxid);
    node.acl = acl;
    node.aversion = body.version;
    this.#records.changed(node);
    return body;
  }

  /** Returns the ACL to store, or an ErrorCode. */
  #aclOf(op: WriteOp, request: WriteRequest, draft: TxnDraft): ACL[] | number {
    const acl = this.#auth.fixupACL(op.acl, request.authInfo);
    if (typeof acl === "number") return acl;
    const bytes = bytesOfAcl(acl);
    draft.aclBytes += bytes;
    return bytes > MAX_ACL_BYTES || draft.aclBytes > (this.#rules.aclBytes ?? MAX_ACL_BYTES)
      ? ErrorCode.INVALIDACL
      : acl;
  }

  #check(op: WriteOp, request: WriteRequest, draft: TxnDraft): TxnBody | number {
    const errorCode = this.#rules.checkSession(request, false);
    if (errorCode !== ErrorCode.OK) return errorCode;
    if (pathProblem(op.path) !== undefined) return ErrorCode.BADARGUMENTS;
    const node = this.#records.find(op.path);
    if (node === undefined) return ErrorCode.NONODE;
    if (!this.hasPermission(node, Perms.READ, request)) return ErrorCode.NOAUTH;
    if (!isExpected(node.version, op.version)) return ErrorCode.BADVERSION;
    return draft.write({ type: OpCode.check, path: node.path, version: nextVersion(node.version) });
  }

  hasPermission(node: ChangeRecord, perms: number, { authInfo }: WriteRequest): boolean {
    return this.#auth.permits(this, node, perms, authInfo, this.#tree.txnWork);
  }

  /** Whether tenants keep the request's client out of a path, whose node need not exist. */
  isBarred(path: string, { authInfo }: WriteRequest): boolean {
    return !this.tenants.isUnused && this.#auth.isBarred(this.tenants, path, authInfo);
  }

  /**
   * Validates a write to the roles node. Only the superuser may change it, because the parent's ACL would let other
   * users delete it. The new definition must be valid.
   */
  #checkRolesChange({ type, flags, data }: WriteOp, request: WriteRequest): number {
    if (type === OpCode.check) return ErrorCode.OK;
    const errorCode = this.#rules.checkSession(request, false);
    if (errorCode !== ErrorCode.OK) return errorCode;
    if (!this.#auth.isExemptFromRoles(request.authInfo)) return ErrorCode.NOAUTH;
    if (type === OpCode.delete || type === OpCode.setACL) return ErrorCode.OK;
    // The roles node must be a plain persistent node, so that it is never deleted automatically.
    if (type !== OpCode.setData && flags !== 0) return ErrorCode.BADARGUMENTS;
    // Existing roles can still be corrected, and creating them again must fail with NODEEXISTS.
    if (type !== OpCode.setData && this.#tree.roles === null && this.#rules.hasApacheMember?.()) {
      this.#rules.onBadRoles?.("a member runs Apache ZooKeeper, which ignores roles; migrate it first, or use ACLs");
      return ErrorCode.BADARGUMENTS;
    }
    try {
      Roles.parse(data);
      return ErrorCode.OK;
    } catch (error) {
      if (!(error instanceof RolesError)) throw error;
      this.#rules.onBadRoles?.(error.message);
      return ErrorCode.BADARGUMENTS;
    }
  }

  /**
   * Points the body's data at its copy in the entry (the body was written at `start`), and updates the node's prefix
   * checksum. Until then the data is borrowed from the request, so the body is not a `TxnBody`.
   */
  #takeData<Body extends { data: BorrowedBytes | null }>(
    body: Body,
    node: ChangeRecord,
    writer: Writer,
    start: number,
  ): asserts body is Body & { data: Uint8Array | null } {
    const { bytes, view } = writer;
    const pathAt = start + 4;
    const pathEnd = pathAt + view.getInt32(start);
    // The digest uses "" as the root's path.
    const pathCrc = node.path === "/" ? 0 : this.#records.crc(bytes, pathAt, pathEnd, 0);
    const size = view.getInt32(pathEnd);
    const data = size === -1 ? null : bytes.subarray(pathEnd + 4, pathEnd + 4 + size);
    node.prefixCrc = data === null ? pathCrc : this.#records.crc(data, 0, size, pathCrc);
    body.data = data;
  }
}

/**
 * Builds the hints that save work when the change is applied.
 * @param hintedRecord the record of the node that the hints point to: the changed node, or the parent of a created node
 * @param node the pending state of the changed node
 */
function hintsOf(hintedRecord: ChangeRecord, node: ChangeRecord, parentDigest: number): Hints {
  return {
    node: hintedRecord.node,
    removals: hintedRecord.removals,
    prefixCrc: node.prefixCrc,
    digest: node.digest,
    parentDigest,
    parts: undefined,
  };
}

function createBody(
  op: WriteOp,
  path: string,
  acl: WriteOp["acl"],
  parentCVersion: number,
): Borrowed<CreateTxn | CreateContainerTxn | CreateTTLTxn> {
  const { type, data } = op;
  if (type === OpCode.createContainer) return { type, path, data, acl, parentCVersion };
  if (type === OpCode.createTTL) return { type, path, data, acl, parentCVersion, ttl: op.ttlMs };
  const plainType = type === OpCode.create2 ? type : OpCode.create;
  return { type: plainType, path, data, acl, ephemeral: isEphemeral(op.flags), parentCVersion };
}

/** The owner that applying the body will assign. The op code takes precedence over the flags. */
function ownerOf(op: WriteOp, request: WriteRequest): bigint {
  if (op.type === OpCode.createContainer) return CONTAINER_OWNER;
  if (op.type === OpCode.createTTL) return ttlOwner(op.ttlMs);
  return isEphemeral(op.flags) ? request.sessionId : 0n;
}

function isExpected(version: number, expected: number): boolean {
  return expected === -1 || expected === version;
}

/** A cheap path check for creates and deletes: the path contains a slash and no NUL. */
function hasParent(path: string): boolean {
  return path.includes("/") && !path.includes("\0");
}
