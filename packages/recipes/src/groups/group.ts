import { type ACL, childPath, type DataCodec, text, type WaitOptions, type ZooKeeper } from "@vivarium/client";
import { bindToCaller, copyOptions } from "@vivarium/client/internal";
import { ChildrenCache } from "../caches/index.ts";
import { checkRecipeArguments, describeValue } from "../core/arguments.ts";
import type { BackgroundOptions } from "../core/background-errors.ts";
import { checkNodeData, checkNodeOptions } from "./node-options.ts";
import { PersistentNode } from "./persistent-node.ts";

/** Options for {@link Group}. */
export interface GroupOptions extends BackgroundOptions {
  /** The node layout: that of Curator's `GroupMember` or kazoo's `Party`. Default "curator". */
  format?: "curator" | "kazoo" | undefined;
  /**
   * The ACL of the group's node and of this client's members. It must allow all members to create, read and delete.
   * Default: the client's `defaultACL`.
   */
  acl?: ACL[] | undefined;
}

/** Part of the node name of each member of a kazoo party, whose data is the member's name. */
export const PARTY = "__party__";
const JOIN_EXAMPLE = 'group.join("name", "data", { timeoutMs: 5000 })';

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

  /**
   * Sends no request. Call `join` to become a member, and `start` to track the members.
   * @throws TypeError if an argument is invalid
   */
  constructor(zk: ZooKeeper, path: string, options: GroupOptions = {}) {
    checkRecipeArguments("Group", zk, path);
    checkNodeOptions("Group", options, { format: true });
    const { format = "curator", onError } = options;
    if (format !== "curator" && format !== "kazoo") {
      throw new TypeError(`Group: format is ${describeValue(format)}; expected "curator" or "kazoo"`);
    }
    super(zk, path, { codec: text satisfies DataCodec<string>, onError });
    this.#zk = zk;
    this.#options = { ...copyOptions(options), onError: bindToCaller(onError) };
  }

  /**
   * Joins the group until the returned node is closed, rejoining in each renewed session. Closing the group does not end
   * the membership. In the "curator" format it waits while another member has the same name.
   * @throws TypeError if `name` is not a valid node name, or if a member of a kazoo party is given data
   * @throws The same errors as {@link PersistentNode.start}.
   */
  async join(name: string, data = "", options: WaitOptions = {}): Promise<PersistentNode> {
    const { format, acl, onError } = this.#options;
    const isParty = format === "kazoo";
    if (typeof name !== "string") {
      throw new TypeError(`join: the name is ${describeValue(name)}; expected a string, as in ${JOIN_EXAMPLE}`);
    }
    checkNodeData("join", data, JOIN_EXAMPLE);
    if (isParty && data?.length > 0) {
      throw new TypeError('join: the members of a kazoo party have no data; call group.join("name")');
    }
    const nodeName = isParty ? `${Buffer.from(this.#zk.environment.random.bytes(16)).toString("hex")}${PARTY}` : name;
    // kazoo creates the parent only once, so its clients fail if the server deletes an empty container.
    const owner = { recipe: "Group", root: this.path, isContainer: !isParty };
    const path = childPath(this.path, nodeName);
    return new PersistentNode(this.#zk, path, isParty ? name : data, { acl, onError }, owner).start(options);
  }

  /** The data of each member, by name. */
  get members(): ReadonlyMap<string, string> {
    if (this.#options.format !== "kazoo") return this.entries;
    const parties = [...this.entries].filter(([name]) => name.includes(PARTY));
    return new Map(parties.map(([, name]) => [name, ""]));
  }
}
