import { childPath, type DataCodec, text, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { ChildrenCache } from "../caches/index.ts";
import { PersistentNode, type PersistentNodeOptions } from "./persistent-node.ts";

/** Options for {@link Group}. */
export interface GroupOptions extends PersistentNodeOptions {
  /** The node layout: that of Curator's `GroupMember` or kazoo's `Party`. Default "curator". */
  format?: "curator" | "kazoo" | undefined;
}

const PARTY = "__party__";

/**
 * Group membership. A process joins under a name with optional data, and is removed when its session ends.
 *
 * Compatible with Curator's `GroupMember` on the same path. With `format: "kazoo"` it is compatible with kazoo's
 * `Party`, whose members have no data.
 *
 * @example
 * const workers = await new Group(zk, "/workers").start();
 * const membership = await workers.join("w1", "10.0.0.7:8080");
 * workers.onChange(() => console.log(workers.members));
 * await membership.close();
 */
export class Group extends ChildrenCache<string> {
  readonly #zk: ZooKeeper;
  readonly #options: GroupOptions;

  /** Sends no request. Call `join` to become a member, and `start` to track the members. */
  constructor(zk: ZooKeeper, path: string, options: GroupOptions = {}) {
    super(zk, path, { codec: text satisfies DataCodec<string> });
    this.#zk = zk;
    this.#options = options;
  }

  /**
   * Joins the group until the returned node is closed, rejoining in each renewed session. Waits while another session
   * has a member with the same name.
   * @throws The same errors as {@link PersistentNode.ready}.
   */
  async join(name: string, data = "", options?: WaitOptions): Promise<PersistentNode> {
    const isParty = this.#options.format === "kazoo";
    const nodeName = isParty ? `${Buffer.from(this.#zk.environment.random.bytes(16)).toString("hex")}${PARTY}` : name;
    const path = childPath(this.path, nodeName);
    return new PersistentNode(this.#zk, path, isParty ? name : data, this.#options).readyOrClosed(options);
  }

  /** The data of each member, by name. */
  get members(): ReadonlyMap<string, string> {
    if (this.#options.format !== "kazoo") return this.entries;
    const parties = [...this.entries].filter(([name]) => name.includes(PARTY));
    return new Map(parties.map(([, name]) => [name, ""]));
  }
}
