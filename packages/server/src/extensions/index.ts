/** The additions to ZooKeeper's client protocol. Pure: no I/O, no clock. See docs/internals/protocol-extensions.md. */
export { type Dialect, type ExtendedCaller, readsTenantReport, writeVirtualNode } from "./discovery.ts";
export { Extensions, type TermSupport } from "./extensions.ts";
export { FencedPath } from "./fenced-path.ts";
export { ForwardedStreams, forwardedSize, readForwardedWrite, writeForwardedHeader } from "./forwarded-streams.ts";
export { attachHistories } from "./histories.ts";
export { LONG_XID_VERSION, readKeeperHandshake } from "./keeper-handshake.ts";
export { MAX_OUTCOMES, type OutcomeHistory } from "./outcome-history.ts";
export type { WritePlan } from "./write-plan.ts";
export type { OwnedWrite, WriteStream } from "./write-streams.ts";
