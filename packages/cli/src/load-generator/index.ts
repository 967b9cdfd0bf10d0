/** A load generator for any ZooKeeper server: a minimal client, request mixes, workloads and their results. */
export { childPaths, fillerData } from "./bodies.ts";
export { closeSessions, createMany, createEmptyNode, openSessions, removeTree, withSessions } from "./bulk.ts";
export { type LoadOptions, type DriveResult, drive, TIMELINE_MS, type Traffic } from "./drive.ts";
export { delay, withTimeout } from "./elapse.ts";
export { Histogram } from "./histogram.ts";
export { Prober } from "./prober.ts";
export { type RunOptions, runWorkloads } from "./run-workloads.ts";
export { type Address, LoadSession, ServerError, type SessionOptions } from "./session.ts";
export { creates, readsAndWrites, readsAndWritesAmong } from "./traffic.ts";
export * from "./workload.ts";
export { workloads } from "./workloads/index.ts";
