import { sessionHex, TENANTS_PATH, type Tenant } from "@vivarium/core/protocol";
import type { Timer } from "@vivarium/core/runtime";
import { isSuperuser, NONE } from "../tree/index.ts";
import type { ZooKeeperServer } from "./zookeeper-server.ts";

type Host = Pick<ZooKeeperServer, "auth" | "clock" | "closeSession" | "listener" | "log" | "tree">;

/**
 * Closes the sessions of removed tenants during one term:
 *
 * - Each server closes the sessions of its own clients that have used the subtree as members, except the superuser's.
 *   After any other change, it forgets the use by clients that are no longer members, so that a later removal spares them.
 * - The leader closes the sessions that owned an ephemeral node in the subtree at the removal, connected or not.
 *
 * Each term begins with all removed tenants, because the previous one may have ended before it had closed their sessions.
 */
export class RemovedTenants {
  readonly #server: Host;
  readonly #isLeader: boolean;
  /** The removed tenants whose sessions are still to be closed, by name. */
  #due = new Map<string, Tenant>();
  #timer: Timer | null = null;

  /** @param options.isLeader true for a standalone server too */
  constructor(server: Host, { isLeader }: { isLeader: boolean }) {
    this.#server = server;
    this.#isLeader = isLeader;
  }

  start(): void {
    const { tenants } = this.#server.tree;
    tenants.onChanged = (tenant) => this.#changed(tenant);
    for (const tenant of tenants) this.#changed(tenant);
  }

  stop(): void {
    this.#server.tree.tenants.onChanged = null;
    this.#timer?.cancel();
  }

  #changed(tenant: Tenant): void {
    if (tenant.isRemoved) this.#due.set(tenant.name, tenant);
    this.#timer ??= this.#server.clock.setTimer(0, () => this.#closeDue());
  }

  #closeDue(): void {
    const due = this.#due;
    this.#due = new Map();
    this.#timer = null;
    const tenantBySession = new Map<bigint, string>();
    const { auth, listener, tree } = this.#server;
    for (const { session, usedTenants, authInfo } of listener.connections()) {
      if (session === null || usedTenants === null) continue;
      // A client can authenticate as the superuser after it has used a subtree.
      if (isSuperuser(authInfo)) usedTenants.clear();
      for (const name of usedTenants) {
        const tenant = tree.tenants.get(name);
        if (due.has(name)) tenantBySession.set(session.id, name);
        else if (tenant === undefined || !(tenant.isRemoved || auth.isMember(tenant, authInfo)))
          usedTenants.delete(name);
      }
    }
    if (this.#isLeader)
      for (const tenant of due.values()) for (const id of this.#owners(tenant)) tenantBySession.set(id, tenant.name);
    for (const [id, tenant] of tenantBySession) {
      this.#server.log.info("closing a session of a removed tenant", { tenant, session: `0x${sessionHex(id)}` });
      this.#server.closeSession(id);
    }
  }

  /** Yields the owners of the subtree's ephemeral nodes, except of those that the superuser has created since the removal. */
  *#owners({ name, path }: Tenant): Generator<bigint, void, void> {
    const { nodes, owned, readWork } = this.#server.tree;
    if (owned.ephemeralCount === 0) return;
    const definition = nodes.findPath(`${TENANTS_PATH}/${name}`);
    const removedZxid = definition === NONE ? Number.POSITIVE_INFINITY : nodes.mzxid(definition);
    const root = nodes.findPath(path);
    for (let node = root; node !== NONE; node = nodes.nextInSubtree(node, root)) {
      readWork.add();
      if (nodes.isNormalEphemeral(node) && nodes.czxid(node) < removedZxid) yield nodes.owner(node);
    }
  }
}
