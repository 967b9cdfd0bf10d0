/** In-process ZooKeeper servers for tests. */
export type { Leaks } from "./leaks.ts";
export type { OpName } from "./op-names.ts";
export type { SeedTree } from "./seed.ts";
export type { TestServerOptions } from "./server-config.ts";
export { type SessionRef, TestServer } from "./test-server.ts";
export type { TestNode, TreeDump } from "./tree-view.ts";
