import { COORDINATION_CASES } from "./coordination.ts";
import type { VersionCase } from "./deployment.ts";
import { QUEUE_CASES } from "./queues.ts";
import { VALUE_CASES } from "./values.ts";

/** What two versions of an application can disagree on, by recipe. */
export const VERSION_CASES: Readonly<Record<string, readonly VersionCase[]>> = {
  ...COORDINATION_CASES,
  ...QUEUE_CASES,
  ...VALUE_CASES,
};

/** Why the processes of each other recipe need not agree on anything but its nodes. */
export const NOTHING_TO_AGREE_ON: Readonly<Record<string, string>> = {
  Barrier: "Its only state is whether the node exists.",
  changes: "It only reads, and decodes nothing.",
  Group: "Each member writes its own node, as text. `format` selects the nodes, as the path does.",
  inspectLocks: "It only reads, and recognizes every format.",
  LeaderLatch: "It has one format, and its options affect only the own candidate.",
  PersistentNode: "One session owns the node at a time, and the recipe decodes nothing.",
};
