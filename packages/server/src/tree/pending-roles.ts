import type { Zxid } from "@vivarium/core/protocol";
import type { Roles } from "./auth/roles.ts";

interface Change {
  readonly zxid: Zxid;
  /** Null: the roles node is deleted. */
  readonly roles: Roles | null;
}

/**
 * Changes of the roles that are proposed and not yet applied. A write must be authorized by the roles that precede it in
 * the log. With the tree's roles, it could commit after the revocation of the permission that it needs.
 */
export class PendingRoles {
  /** Oldest first. */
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

  /** The tree has applied everything up to `zxid`. */
  applied(zxid: Zxid): void {
    if (this.#changes.length > 0) this.#changes = this.#changes.filter((change) => change.zxid > zxid);
  }
}
