import { UsageError } from "@vivarium/core/base";
import type { ACL } from "@vivarium/core/protocol";
import type { Entry, Lifetime } from "./entry.ts";

/** The fields of a Stat that show whether a node has changed. */
export interface NodeStat {
  readonly czxid: number;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  readonly numChildren: number;
}

export interface StoredNode {
  readonly data: Uint8Array | null;
  readonly acl: readonly ACL[];
  readonly stat: NodeStat;
  readonly isEphemeral: boolean;
  /** Undefined if the server hides it, as Apache ZooKeeper does. */
  readonly lifetime?: Lifetime | undefined;
  readonly childNames: readonly string[];
}

export type Write =
  | { readonly op: "create"; readonly path: string; readonly entry: Entry }
  | { readonly op: "set"; readonly path: string; readonly data: Uint8Array | null; readonly version: number }
  | { readonly op: "delete"; readonly path: string; readonly version: number };

/** Sends requests to an ensemble, through a client or through the REST gateway. All paths are absolute. */
export interface TreeStore {
  /** The number of requests that may be in flight. They may take effect in any order, because a throttled one is repeated. */
  readonly maxInFlight: number;
  /** If true, /zookeeper is an ordinary node. */
  readonly hasChroot?: boolean;
  /** Lists a node and optionally its descendants, parents first. Fails with NONODE if the root does not exist. */
  list(root: string, recursive: boolean): AsyncIterable<readonly [path: string, node: StoredNode | "unreadable"]>;
  /** Returns undefined if the node does not exist. A restore also needs the ACL, to check the parents of its subtree. */
  stat(path: string): Promise<(NodeStat & { readonly acl?: readonly ACL[] }) | undefined>;
  /** Applies the writes atomically. */
  commit(writes: readonly Write[]): Promise<void>;
  /** Returns the number of writes for the next commit, which is less than `maxWrites` under a rate limit. */
  batchSize?(maxWrites: number): number;
  setAcl(path: string, acl: readonly ACL[], aversion: number): Promise<void>;
  /** Returns `auth` if the session is authenticated, or else its `ip` identity if that is known. */
  caller?(): Promise<ACL["id"] | undefined>;
  /**
   * Says why a request was refused. BADARGUMENTS includes a request that is too large.
   * Returns undefined if the request may have taken effect.
   */
  refusalOf(error: unknown): "NONODE" | "NOAUTH" | "BADARGUMENTS" | "other" | undefined;
  /** Returns the message to show for a failure. */
  describe(error: Error): string;
  showProgress?(done: number, label: string, total: number): void;
}

/** A refusal, or a report of an incomplete operation. The message is meant for the user. */
export class TreeSyncError extends UsageError {}
