import {
  type ACL,
  ConnectionLossError,
  CreateMode,
  type CreateResult,
  type Data,
  NoNodeError,
  SessionExpiredError,
  type ZooKeeper,
} from "@vivarium/client";
import { FOREVER, isReplaced, persist, persistIfThere } from "@vivarium/client/internal";
import { MAX_PARENTS_MADE, makeContainer } from "./container.ts";
import { ForeignNodeError } from "./errors.ts";
import { type Member, NodeNames } from "./node-names.ts";

/** This client's node in a wait queue. */
export interface Place<Kind extends string = string> extends Member<Kind> {
  readonly path: string;
  /** The fencing token: the node's czxid. It keeps increasing even if the parent is deleted and re-created. */
  readonly token: number;
  readonly sessionId: bigint;
}

export interface Joined<Kind extends string> {
  readonly ownNode: Place<Kind>;
  /** The children right after joining, or null if they are not known. */
  readonly children: readonly string[] | null;
}

export interface LineOptions<Kind extends string> {
  names: NodeNames<Kind>;
  acl?: ACL[] | undefined;
  /** The data of the parent node, if this client creates it. */
  note?: string | undefined;
}

/**
 * A FIFO queue of waiters: ephemeral sequential nodes below one path, ordered by sequence number.
 *
 * ```text
 * /locks/report                      a container node, deleted by the server when empty
 *   _c_6e3ac9b2-…-lock-0000000007    holds the lock
 *   _c_01f7c6de-…-lock-0000000009    waits, and watches node 7
 * ```
 *
 * Invariant: a caller that stops waiting leaves no node behind, even if requests or responses are lost. `join`
 * therefore cannot be cancelled. It ends either with a node, which the caller must remove, or knowing that none exists.
 *
 * @see https://zookeeper.apache.org/doc/current/recipes.html#sc_recipes_Locks
 */
export class Line<Kind extends string = string> {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly names: NodeNames<Kind>;
  /** The ACL in the form of create options. */
  readonly acl: { acl?: ACL[] };
  readonly #note: string | undefined;

  constructor(zk: ZooKeeper, path: string, { names, acl, note }: LineOptions<Kind>) {
    this.zk = zk;
    this.path = path;
    this.names = names;
    this.acl = acl === undefined ? {} : { acl };
    this.#note = note;
  }

  pathOf({ name }: Member): string {
    return `${this.path}/${name}`;
  }

  /** Creates a node at the end of the queue. It cannot be cancelled; see the class invariant. */
  async join(kind: Kind, data: Data): Promise<Joined<Kind>> {
    for (let parentsMade = 0; ; ) {
      const marker = this.names.marker(this.zk.ports.random, this.zk.session.id);
      // The two requests are pipelined on one connection, so the listing includes the new node and costs no extra round
      // trip.
      const [created, listed] = await Promise.allSettled([
        this.#create(`${this.path}/${marker}${this.names.textOf(kind)}`, data),
        this.zk.getChildren(this.path, FOREVER),
      ]);
      if (created.status === "fulfilled") {
        const children = listed.status === "fulfilled" ? listed.value.children : null;
        return { ownNode: this.#placeOf(created.value, kind), children };
      }
      const error = created.reason;
      if (error instanceof NoNodeError && parentsMade < MAX_PARENTS_MADE) {
        await makeContainer(this.zk, this.path, this.#note);
        parentsMade++;
      } else if (error instanceof ConnectionLossError) {
        const found = await this.#find(marker);
        if (found !== undefined) return { ownNode: this.#placeOf(found, kind), children: null };
      } else if (!isReplaced(this.zk, error)) throw error;
    }
  }

  #create(path: string, data: Data): Promise<CreateResult> {
    return this.zk.create(path, data, { mode: CreateMode.EPHEMERAL_SEQUENTIAL, ...this.acl, ...FOREVER });
  }

  #placeOf({ path, stat }: CreateResult, kind: Kind): Place<Kind> {
    const name = path.slice(path.lastIndexOf("/") + 1);
    const sequence = this.names.parse(name)?.sequence ?? 0;
    return { path, name, kind, sequence, token: stat.czxid, sessionId: stat.ephemeralOwner };
  }

  /** Finds the node of a create whose response was lost. After the sync, the create can no longer be in flight. */
  async #find(marker: string): Promise<CreateResult | undefined> {
    try {
      const children = await persist(() => this.#childrenAfterSync());
      const name = children.find((each) => each.startsWith(marker));
      if (name === undefined) return undefined;
      const path = `${this.path}/${name}`;
      const stat = await persist(() => this.zk.exists(path, FOREVER));
      if (stat === null || stat.ephemeralOwner === this.zk.session.id)
        return stat === null ? undefined : { path, stat };
      // The node belongs to the previous session and would block the queue until that session expires.
      await this.leave(path);
    } catch (error) {
      if (!(error instanceof NoNodeError || isReplaced(this.zk, error))) throw error;
    }
    return undefined;
  }

  async #childrenAfterSync(): Promise<string[]> {
    const [, { children }] = await Promise.all([
      this.zk.sync(this.path, FOREVER),
      this.zk.getChildren(this.path, FOREVER),
    ]);
    return children;
  }

  /**
   * Returns all members in unspecified order.
   * @throws ForeignNodeError
   */
  async members(): Promise<Member<Kind>[]> {
    const found = await persistIfThere(() => this.zk.getChildren(this.path, FOREVER));
    return this.membersOf(found?.children ?? []);
  }

  /** @throws ForeignNodeError */
  membersOf(children: readonly string[]): Member<Kind>[] {
    const members: Member<Kind>[] = [];
    for (const name of children) {
      const member = this.names.parse(name);
      if (member !== undefined) members.push(member);
      else if (NodeNames.isForeign(name)) throw new ForeignNodeError(`${this.path}/${name}`, this.names.format);
    }
    return members;
  }

  /**
   * Deletes a node. Resolves once the node is deleted or its session has expired.
   * @throws NoAuthError
   */
  async leave(path: string): Promise<void> {
    for (;;) {
      try {
        await persist(() => this.zk.delete(path, FOREVER));
        return;
      } catch (error) {
        if (error instanceof NoNodeError) return;
        // The abandoned session may still be alive on the servers, so delete the node from the new session.
        if (isReplaced(this.zk, error)) continue;
        if (error instanceof SessionExpiredError) return;
        throw error;
      }
    }
  }
}
