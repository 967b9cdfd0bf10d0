/**
 * Vivarium's own: how a request's span at the server comes to know its client's. Nobody who has not asked sees anything of it.
 *
 *   ConnectRequest, read-only byte, TRACES_BYTE  ─►     (Apache's server does not read that far)
 *   ◄─  ConnectResponse, read-only byte, TRACES_BYTE    (only if it was asked, and exports traces)
 *   xid, TRACE_CONTEXT_OP, W3C traceparent as a ustring, then the request of that xid  ─►     (only then; it has no answer)
 */
export const TRACES_BYTE = 0x54;
export const TRACE_CONTEXT_OP = 0x5654;
