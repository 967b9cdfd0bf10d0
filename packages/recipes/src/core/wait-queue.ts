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
import { isSessionReplaced, NO_TIMEOUT, retryIgnoringNoNode, retryOnConnectionLoss } from "@vivarium/client/internal";
import { ForeignNodeError } from "./errors.ts";
import { type Member, NodeNames } from "./node-names.ts";
import { createParent, MAX_PARENT_CREATIONS } from "./parents.ts";

/** This client's node in a wait queue. */
export interface OwnNode<Kind extends string = string> extends Member<Kind> {
  readonly path: string;
  /** The fencing token: the node's czxid. It keeps increasing even if the parent is deleted and re-created. */
  readonly token: number;
  readonly sessionId: bigint;
}

export interface Joined<Kind extends string> {
  readonly ownNode: OwnNode<Kind>;
  /** The children right after joining, or null if they are not known. */
  readonly children: readonly string[] | null;
}

export interface WaitQueueOptions<Kind extends string> {
  names: NodeNames<Kind>;
  acl?: ACL[] | undefined;
  /** The data of the parent node, if this client creates it. */
  parentData?: string | undefined;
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
export class WaitQueue<Kind extends string = string> {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly names: NodeNames<Kind>;
  /** The ACL in the form of create options. */
  readonly acl: { acl?: ACL[] };
  readonly #parentData: string | undefined;

  constructor(zk: ZooKeeper, path: string, { names, acl, parentData }: WaitQueueOptions<Kind>) {
    this.zk = zk;
    this.path = path;
    this.names = names;
    this.acl = acl === undefined ? {} : { acl };
    this.#parentData = parentData;
  }

  pathOf({ name }: Member): string {
    return `${this.path}/${name}`;
  }

  /** Creates a node at the end of the queue. It cannot be cancelled; see the class invariant. */
  async join(kind: Kind, data: Data): Promise<Joined<Kind>> {
    for (let parentCreations = 0; ; ) {
      const marker = this.names.marker(this.zk.environment.random, this.zk.session.id);
      // The two requests are pipelined on one connection, so the listing includes the new node and costs no extra round
      // trip.
      const [created, listed] = await Promise.allSettled([
        this.#create(`${this.path}/${marker}${this.names.textOf(kind)}`, data),
        this.zk.getChildren(this.path, NO_TIMEOUT),
      ]);
      if (created.status === "fulfilled") {
        const children = listed.status === "fulfilled" ? listed.value.children : null;
        return { ownNode: this.#toOwnNode(created.value, kind), children };
      }
      const error = created.reason;
      if (error instanceof NoNodeError && parentCreations < MAX_PARENT_CREATIONS) {
        await createParent(this.zk, this.path, { isContainer: true, data: this.#parentData });
        parentCreations++;
      } else if (error instanceof ConnectionLossError) {
        const result = await this.#find(marker);
        if (result !== undefined) return { ownNode: this.#toOwnNode(result, kind), children: null };
      } else if (!isSessionReplaced(this.zk, error)) throw error;
    }
  }

  #create(path: string, data: Data): Promise<CreateResult> {
    return this.zk.create(path, data, { mode: CreateMode.EPHEMERAL_SEQUENTIAL, ...this.acl, ...NO_TIMEOUT });
  }

  #toOwnNode({ path, stat }: CreateResult, kind: Kind): OwnNode<Kind> {
    const name = path.slice(path.lastIndexOf("/") + 1);
    const sequence = this.names.parse(name)?.sequence ?? 0;
    return { path, name, kind, sequence, token: stat.czxid, sessionId: stat.ephemeralOwner };
  }

  /** Finds the node of a create whose response was lost. After the sync, the create can no longer be in flight. */
  async #find(marker: string): Promise<CreateResult | undefined> {
    try {
      const children = await retryOnConnectionLoss(() => this.#childrenAfterSync());
      const name = children.find((child) => child.startsWith(marker));
      if (name === undefined) return undefined;
      const path = `${this.path}/${name}`;
      const stat = await retryOnConnectionLoss(() => this.zk.exists(path, NO_TIMEOUT));
      if (stat === null || stat.ephemeralOwner === this.zk.session.id)
        return stat === null ? undefined : { path, stat };
      // The node belongs to the previous session and would block the queue until that session expires.
      await this.leave(path);
    } catch (error) {
      if (!(error instanceof NoNodeError || isSessionReplaced(this.zk, error))) throw error;
    }
    return undefined;
  }

  async #childrenAfterSync(): Promise<string[]> {
    const [, { children }] = await Promise.all([
      this.zk.sync(this.path, NO_TIMEOUT),
      this.zk.getChildren(this.path, NO_TIMEOUT),
    ]);
    return children;
  }

  /**
   * Returns all members in unspecified order.
   * @throws ForeignNodeError
   */
  async members(): Promise<Member<Kind>[]> {
    const result = await retryIgnoringNoNode(() => this.zk.getChildren(this.path, NO_TIMEOUT));
    return this.membersOf(result?.children ?? []);
  }

  /**
   * Parses child names into queue members, ignoring non-sequential nodes.
   * @throws ForeignNodeError for a sequential node of another format
   */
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
        await retryOnConnectionLoss(() => this.zk.delete(path, NO_TIMEOUT));
        return;
      } catch (error) {
        if (error instanceof NoNodeError) return;
        // The abandoned session may still be alive on the servers, so delete the node from the new session.
        if (isSessionReplaced(this.zk, error)) continue;
        if (error instanceof SessionExpiredError) return;
        throw error;
      }
    }
  }
}
