/**
 * How a client discovers a server's protocol extensions: it reads a virtual node, which the server answers from its own
 * state and which is not part of the tree. See docs/internals/protocol-extensions.md.
 */

/** The paths of the virtual nodes. */
export const VirtualPath = {
  /** The names of the available features, separated by newlines. */
  extensions: "/zookeeper/extensions",
  /** The server's setting `enforceQuota`: "true" or "false". */
  enforceQuota: "/zookeeper/enforce-quota",
  /** ClickHouse Keeper's feature flags, as a bit string. */
  keeperFeatureFlags: "/keeper/feature_flags",
  /** The size of the largest request in bytes, as decimal text. */
  keeperMaxRequestSize: "/keeper/max_request_size",
} as const;

/** The czxid in the Stat of a virtual node. No real node has it, so a client cannot mistake one for the other. */
export const VIRTUAL_CZXID = -1;

/** The features that a server can list in `/zookeeper/extensions`. A new wire layout gets a new name. */
export const Feature = {
  writeResolution: "write-resolution",
  watchReplay: "watch-replay",
  pagedChildren: "paged-children",
  lifetimes: "lifetimes",
  waitQueues: "wait-queues",
  findChildren: "find-children",
  keeperReads: "keeper-reads",
  keeperWrites: "keeper-writes",
} as const;
/** The name of a protocol extension. */
export type Feature = (typeof Feature)[keyof typeof Feature];
