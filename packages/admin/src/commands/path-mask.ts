import { type Id, Perms, parentOf } from "@vivarium/core/protocol";
import type { ServerInService } from "@vivarium/server/internal/service";
import { isSuperuser, NONE, ROOT } from "@vivarium/server/internal/tree";

/** A client can watch a missing path that is thousands of levels deep, and each level costs a lookup of the whole path. */
const MAX_MISSING_ANCESTORS = 8;

/**
 * Returns a function that replaces a path with a numbered placeholder, unless the caller may list all its ancestors.
 * Omitting the path would make the response look complete, and skipping many would block the server.
 */
export function pathMask({ auth, tree }: ServerInService, ids: readonly Id[]): (path: string) => string {
  if (isSuperuser(ids)) return (path) => path;
  const isVisible = (path: string): boolean => {
    const { nodes, acls, tenants } = tree;
    if (auth.isBarred(tenants, parentOf(path), ids)) return false;
    if (auth.isExemptFromRoles(ids)) return true;
    let parent = path;
    let node = NONE;
    for (let missing = 0; node === NONE; missing++) {
      if (missing > MAX_MISSING_ANCESTORS) return false;
      parent = parentOf(parent);
      node = nodes.findPath(parent);
    }
    if (!auth.permits(tree, { path: parent, acl: acls.get(nodes.aclId(node)) }, Perms.READ, ids)) return false;
    for (; auth.checkACL(acls.get(nodes.aclId(node)), Perms.READ, ids); node = nodes.parent(node))
      if (node === ROOT) return true;
    return false;
  };
  let hiddenCount = 0;
  return (path) => (isVisible(path) ? path : `(hidden ${++hiddenCount})`);
}
