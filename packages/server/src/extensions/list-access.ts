import { ProtocolError } from "@vivarium/core/jute";
import { type Id, Perms, type Tenant } from "@vivarium/core/protocol";
import { type AuthRegistry, hasPathRules, type NodeId, OPEN_ACL_ID, type ReadableTree } from "../tree/index.ts";

// The cost of permission checks, in units of one listed node.
const ACL_ENTRY_COST = 8;
const ROLE_CHECK_COST = 16;
const PATH_CHARS_PER_COST = 8;
const PREFIX_CHARS_PER_COST = 256;

/** No path contains this name, so only the role patterns `*` and `**` match it. */
const ANY_NAME = "\0";

/**
 * Checks READ permission for one request that lists many nodes, and limits the work of that request to `listMaxNodes`.
 * Each examined child counts as one node. A check that takes longer counts as several: the first check of each ACL, and
 * each lookup in the roles.
 */
export class ListAccess {
  readonly #tree: ReadableTree;
  readonly #auth: AuthRegistry;
  readonly #authInfo: readonly Id[];
  #remainingNodes: number;
  #verdictByAclId: Map<number, boolean> | undefined;

  constructor(options: { tree: ReadableTree; auth: AuthRegistry; maxNodes: number }, authInfo: readonly Id[]) {
    this.#tree = options.tree;
    this.#auth = options.auth;
    this.#remainingNodes = options.maxNodes;
    this.#authInfo = authInfo;
  }

  /**
   * Returns a function that tells whether the caller may read a child of `parent`. Both throw a ProtocolError when the
   * request exceeds `listMaxNodes`.
   */
  childrenOf(parent: NodeId): (child: NodeId) => boolean {
    const { nodes, tenants } = this.#tree;
    if (!hasPathRules(this.#tree)) return (child) => this.#aclGrants(child);
    const path = nodes.path(parent);
    const prefix = path === "/" ? path : `${path}/`;
    const tenant = tenants.of(path);
    const byParentRules =
      tenant === undefined ? this.#byRoles(prefix) : (child: NodeId) => this.#aclGrants(child, tenant);
    if (!tenants.mayHaveBoundaryBelow(path)) return byParentRules;
    return (child) => {
      const childPath = prefix + nodes.name(child);
      this.#spend(Math.floor(prefix.length / PREFIX_CHARS_PER_COST));
      if (this.#auth.isBarred(tenants, childPath, this.#authInfo)) return false;
      const own = tenants.of(childPath);
      return own === undefined ? byParentRules(child) : this.#aclGrants(child, own);
    };
  }

  #byRoles(prefix: string): (child: NodeId) => boolean {
    const { nodes, roles } = this.#tree;
    // Roles only grant. If one covers every possible name, the children need no lookups of their own.
    if (roles === null || this.#roleGrants(prefix + ANY_NAME)) return (child) => this.#aclGrants(child);
    return (child) => this.#aclGrants(child) && this.#roleGrants(prefix + nodes.name(child));
  }

  /** @param tenant the tenant that contains the child, from which the caller is not barred */
  #aclGrants(child: NodeId, tenant?: Tenant): boolean {
    const { nodes, acls, readWork } = this.#tree;
    this.#spend(1);
    readWork.add();
    const aclId = nodes.aclId(child);
    if (aclId === OPEN_ACL_ID) return true;
    this.#verdictByAclId ??= new Map();
    let verdict = this.#verdictByAclId.get(aclId);
    if (verdict === undefined) {
      const acl = acls.get(aclId);
      this.#spend(ACL_ENTRY_COST * acl.length);
      verdict = this.#auth.checkACL(acl, Perms.READ, this.#authInfo, readWork);
      this.#verdictByAclId.set(aclId, verdict);
    }
    if (verdict || tenant === undefined) return verdict;
    return this.#auth.permitsInTenant(tenant, acls.get(aclId), Perms.READ, this.#authInfo, readWork);
  }

  #roleGrants(path: string): boolean {
    const { roles } = this.#tree;
    this.#spend(ROLE_CHECK_COST + path.length / PATH_CHARS_PER_COST);
    return roles === null || this.#auth.checkRoles(roles, path, Perms.READ, this.#authInfo);
  }

  #spend(nodes: number): void {
    this.#remainingNodes -= nodes;
    if (this.#remainingNodes < 0) throw new ProtocolError("the request examines more nodes than listMaxNodes allows");
  }
}
