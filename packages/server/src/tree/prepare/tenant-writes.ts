import {
  CreateMode,
  ErrorCode,
  type Id,
  isQuotaNode,
  isSequential,
  MAX_TENANTS,
  OpCode,
  parentPath,
  QUOTA_PATH,
  TENANTS_PATH,
  type Tenant,
  TenantError,
  type TxnBody,
  type Zxid,
} from "@vivarium/core/protocol";
import { type AuthRegistry, isSuperuser } from "../acl/auth-registry.ts";
import { definedTenant, isInTenantsNode, readTenant } from "../acl/tenants.ts";
import type { ChangeRecords } from "./change-records.ts";
import type { PendingTenants } from "./pending-tenants.ts";
import type { WriteOp, WriteRequest } from "./write-request.ts";
import type { WriteRules } from "./write-rules.ts";

interface TenantWritesOptions {
  readonly tenants: PendingTenants;
  readonly records: ChangeRecords;
  readonly auth: AuthRegistry;
  readonly rules: WriteRules;
}

/** The checks that tenants add to a write: the boundaries of their subtrees, and the validity of their definitions. */
export class TenantWrites {
  readonly #options: TenantWritesOptions;

  constructor(options: TenantWritesOptions) {
    this.#options = options;
  }

  /** Returns an ErrorCode. It precedes all checks that depend on a node, whose results would show whether the node exists. */
  check(op: WriteOp, request: WriteRequest): number {
    const { tenants, auth, rules } = this.#options;
    const { authInfo } = request;
    // Only the reaper sends this operation, and it has no identity.
    if (op.type === OpCode.deleteContainer) return ErrorCode.OK;
    // The final name is not known yet. No root contains a NUL, so only the parent decides, and `protectsRoot` follows.
    const path = isSequential(op.flags) ? `${op.path}\0` : op.path;
    if (auth.isBarred(tenants, path, authInfo) || (this.#limitsTenant(op) && !isSuperuser(authInfo)))
      return rules.checkSession(request, false) || ErrorCode.NOAUTH;
    if (!isInTenantsNode(path)) return ErrorCode.OK;
    try {
      this.#validate(op);
      return ErrorCode.OK;
    } catch (error) {
      if (!(error instanceof TenantError)) throw error;
      rules.onBadTenant?.(op.path, error.message);
      return ErrorCode.BADARGUMENTS;
    }
  }

  /** Whether a path is a tenant's root, and the caller is not the superuser, who alone may create or delete one. */
  protectsRoot(path: string, authInfo: readonly Id[]): boolean {
    const { tenants } = this.#options;
    return !tenants.isUnused && tenants.of(path)?.path === path && !isSuperuser(authInfo);
  }

  /** Records an accepted operation that changes a definition. */
  accepted(body: TxnBody, zxid: Zxid): void {
    if (!("path" in body) || body.type === OpCode.check || body.type === OpCode.setACL) return;
    const name = definedTenant(body.path);
    if (name === undefined) return;
    this.#options.tenants.add(zxid, name, "data" in body ? readTenant(name, body.data) : undefined);
  }

  /** Whether an operation changes the quota of a subtree that contains a tenant. */
  #limitsTenant({ type, path }: WriteOp): boolean {
    if (type === OpCode.check || !isQuotaNode(path)) return false;
    return this.#options.tenants.overlapping(parentPath(path).slice(QUOTA_PATH.length)).next().done !== true;
  }

  /** @throws TenantError */
  #validate({ type, path, flags, data }: WriteOp): void {
    if (type === OpCode.check || type === OpCode.setACL || type === OpCode.delete || type === OpCode.deleteContainer)
      return;
    const { records } = this.#options;
    const isCreate = type !== OpCode.setData;
    if (isCreate && (flags !== CreateMode.PERSISTENT || (type !== OpCode.create && type !== OpCode.create2)))
      throw new TenantError("the node must be persistent, and not sequential");
    // These operations fail later, with NODEEXISTS or NONODE.
    if (path === TENANTS_PATH || isCreate === (records.find(path) !== undefined)) return;
    const name = definedTenant(path);
    if (name === undefined) throw new TenantError("the node of a tenant cannot have children");
    const tenant = readTenant(name, data);
    if (isCreate) this.#validateAddition();
    this.#validateMembers(tenant);
    this.#validatePath(tenant);
  }

  #validateAddition(): void {
    const { records, rules } = this.#options;
    if ((records.find(TENANTS_PATH)?.numChildren ?? 0) >= MAX_TENANTS)
      throw new TenantError(`there are already ${MAX_TENANTS} tenants, including the removed ones; delete one first`);
    const serverId = rules.memberWithoutTenants?.();
    if (serverId !== undefined)
      throw new TenantError(`server ${serverId} cannot enforce tenants; upgrade it, or remove it from the ensemble`);
  }

  #validateMembers({ members }: Tenant): void {
    const index = members.findIndex((member) => this.#options.auth.validateId(member) !== ErrorCode.OK);
    // The message omits the ID, which may be a password that was entered in place of its hash.
    if (index !== -1)
      throw new TenantError(`member ${index + 1} is not a valid identity of a scheme that this server supports`);
  }

  #validatePath({ name, path }: Tenant): void {
    const { tenants } = this.#options;
    const before = tenants.get(name)?.path ?? path;
    if (before !== path) throw new TenantError(`the path cannot change from ${before} to ${path}`);
    for (const other of tenants.overlapping(path)) {
      if (other.name !== name) throw new TenantError(`${path} overlaps ${other.path} of the tenant ${other.name}`);
    }
  }
}
