/** Client sockets: frames, buffers, backpressure and connection limits. Calls the `ClientService` that it is given. */

export { sizeBufferPools } from "./buffer-pools.ts";
export { ClientConnection } from "./client-connection.ts";
export { ClientListener, type ClientService } from "./client-listener.ts";
export { CONNECTION_BYTES, TLS_BYTES } from "./connection-memory.ts";
export { type ConnectionKind, ConnectionThrottle, type ConnectionThrottleOptions } from "./connection-throttle.ts";
export type { EndedTerm } from "./held-connections.ts";
export { RESERVED_XID_REST, withSignOf } from "./long-xids.ts";
export { SUCCESSOR_PARK_MS } from "./parked-connections.ts";
export { PauseReason } from "./read-control.ts";
export { newRequest, type PendingRequest, releaseFrame, type WaitReason } from "./receive-buffer.ts";
export { SMALL_OUTPUT_BYTES, type UnsentOutput } from "./unsent-output.ts";
export { WATCH_HEAP_SHARE, WatchLimit } from "./watch-limit.ts";
