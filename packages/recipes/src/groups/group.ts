/**
 * Who is there: processes that join under a name, with something to say of themselves, and are gone when they are.
 *
 *   const workers = new Group(zk, "/workers");
 *   const me = await workers.join("w1", "10.0.0.7:8080");
 *   await workers.ready();
 *   workers.members         Map { "w1" => "10.0.0.7:8080" }
 *   await me.close();
 *
 * On one path with Curator's GroupMember, or with `format: "kazoo"` kazoo's Party, where a member is its name and no more.
 */

import { childPath, type DataCodec, text, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { ChildrenCache } from "../caches/index.ts";
import { PersistentNode, type PersistentNodeOptions } from "./persistent-node.ts";

export interface GroupOptions extends PersistentNodeOptions {
  /** Whose nodes they are. Default "curator". */
  format?: "curator" | "kazoo" | undefined;
}

const PARTY = "__party__";

export class Group extends ChildrenCache<string> {
  readonly #zk: ZooKeeper;
  readonly #options: GroupOptions;

  /** Does nothing yet: `join` makes us a member, `ready` and the others of a cache follow who else is. */
  constructor(zk: ZooKeeper, path: string, options: GroupOptions = {}) {
    super(zk, path, { codec: text satisfies DataCodec<string> });
    this.#zk = zk;
    this.#options = options;
  }

  /**
   * Makes this process a member until the node is closed, in all sessions of the client. While another session has a member of
   * that name this waits.
   * @throws as PersistentNode.ready
   */
  async join(name: string, data = "", options?: WaitOptions): Promise<PersistentNode> {
    const isParty = this.#options.format === "kazoo";
    const nodeName = isParty ? `${Buffer.from(this.#zk.ports.random.bytes(16)).toString("hex")}${PARTY}` : name;
    const path = childPath(this.path, nodeName);
    return new PersistentNode(this.#zk, path, isParty ? name : data, this.#options).readyOrClosed(options);
  }

  /** What each member says of itself, by name. */
  get members(): ReadonlyMap<string, string> {
    if (this.#options.format !== "kazoo") return this.entries;
    const parties = [...this.entries].filter(([name]) => name.includes(PARTY));
    return new Map(parties.map(([, name]) => [name, ""]));
  }
}
