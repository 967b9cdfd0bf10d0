import type { Zxid } from "@vivarium/core/protocol";
import type { Roles } from "../acl/roles.ts";

interface Change {
  readonly zxid: Zxid;
  /** The new roles, or null if the roles node is deleted. */
  readonly roles: Roles | null;
}

/**
 * Role changes that are proposed but not yet applied. A write must be authorized by the roles that precede it in the
 * log. If it were checked against the tree's current roles, it could commit after its permission had been revoked.
 */
export class PendingRoles {
  /** The pending changes, oldest first. */
  #changes: Change[] = [];

  /** The roles for the next transaction, given those that the tree has now. */
  latest(applied: Roles | null): Roles | null {
    return this.#changes.length === 0 ? applied : (this.#changes.at(-1) as Change).roles;
  }

  add(zxid: Zxid, roles: Roles | null): void {
    this.#changes.push({ zxid, roles });
  }

  /** Discards the changes of a multi that has failed. */
  rollback(zxid: Zxid): void {
    if (this.#changes.length > 0) this.#changes = this.#changes.filter((change) => change.zxid !== zxid);
  }

  /** Drops the changes up to `zxid`, which the tree has now applied. */
  applied(zxid: Zxid): void {
    if (this.#changes.length > 0) this.#changes = this.#changes.filter((change) => change.zxid > zxid);
  }
}
