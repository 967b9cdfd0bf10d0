/**
 * A Vivarium extension that propagates the trace context of a request from the client to the server. Both sides must
 * opt in.
 *
 *   1. The client appends TRACES_BYTE to its ConnectRequest, after the read-only byte. Apache's server ignores it.
 *   2. If the server exports traces, it appends TRACES_BYTE to its ConnectResponse in the same position.
 *   3. Before a request, the client may then send its xid, TRACE_CONTEXT_OP and a W3C traceparent. This has no reply.
 */
export const TRACES_BYTE = 0x54;
export const TRACE_CONTEXT_OP = 0x5654;
