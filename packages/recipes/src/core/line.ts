/**
 * A waiting line: ephemeral sequential nodes below one path, in the order in which the server numbered them.
 *
 *   /locks/report                        the line, a container: the server deletes it when it is empty
 *     _c_6e3ac9b2-…-lock-0000000007      holds
 *     _c_01f7c6de-…-lock-0000000009      waits, and watches 7
 *
 * What must hold: whoever asked for a place and went away leaves no node, whatever was lost on the way. So `join` is never
 * given up half-way: it ends with a place, which somebody then leaves, or with the certainty that there is none.
 *
 * @see https://zookeeper.apache.org/doc/current/recipes.html#sc_recipes_Locks
 */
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

/** Our own node in a line. */
export interface Place<Kind extends string = string> extends Member<Kind> {
  readonly path: string;
  /** The zxid that made it: rises from holder to holder, also when the line was deleted and made anew. */
  readonly token: number;
  readonly sessionId: bigint;
}

export interface Joined<Kind extends string> {
  readonly place: Place<Kind>;
  /** Who was there right after; null if that is not known. */
  readonly children: readonly string[] | null;
}

export interface LineOptions<Kind extends string> {
  names: NodeNames<Kind>;
  acl?: ACL[] | undefined;
  /** Put into the line's own node when we make it. */
  note?: string | undefined;
}

export class Line<Kind extends string = string> {
  readonly zk: ZooKeeper;
  readonly path: string;
  readonly names: NodeNames<Kind>;
  /** As a create takes it. */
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

  /** Makes a node at the end of the line. Cannot be cancelled, see above. */
  async join(kind: Kind, data: Data): Promise<Joined<Kind>> {
    for (let parentsMade = 0; ; ) {
      const marker = this.names.marker(this.zk.ports.random, this.zk.session.id);
      // The list follows the create on the same connection, so it shows the new node: one round trip for both.
      const [created, listed] = await Promise.allSettled([
        this.#create(`${this.path}/${marker}${this.names.textOf(kind)}`, data),
        this.zk.getChildren(this.path, FOREVER),
      ]);
      if (created.status === "fulfilled") {
        const children = listed.status === "fulfilled" ? listed.value.children : null;
        return { place: this.#placeOf(created.value, kind), children };
      }
      const error = created.reason;
      if (error instanceof NoNodeError && parentsMade < MAX_PARENTS_MADE) {
        await makeContainer(this.zk, this.path, this.#note);
        parentsMade++;
      } else if (error instanceof ConnectionLossError) {
        const found = await this.#find(marker);
        if (found !== undefined) return { place: this.#placeOf(found, kind), children: null };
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

  /** What became of a create without an answer: after a sync nothing of it can still be on its way. */
  async #find(marker: string): Promise<CreateResult | undefined> {
    try {
      const children = await persist(() => this.#childrenAfterSync());
      const name = children.find((each) => each.startsWith(marker));
      if (name === undefined) return undefined;
      const path = `${this.path}/${name}`;
      const stat = await persist(() => this.zk.exists(path, FOREVER));
      if (stat === null || stat.ephemeralOwner === this.zk.session.id)
        return stat === null ? undefined : { path, stat };
      // It belongs to the session before, which will take it away; until then it would be in everybody's way.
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

  /** Everybody in the line, in no order. @throws ForeignNodeError */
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

  /** Resolves when the node is gone for certain: deleted, or with its session. @throws NoAuthError */
  async leave(path: string): Promise<void> {
    for (;;) {
      try {
        await persist(() => this.zk.delete(path, FOREVER));
        return;
      } catch (error) {
        if (error instanceof NoNodeError) return;
        // The servers may still know the session that the client has given up: the next one deletes the node.
        if (isReplaced(this.zk, error)) continue;
        if (error instanceof SessionExpiredError) return;
        throw error;
      }
    }
  }
}
