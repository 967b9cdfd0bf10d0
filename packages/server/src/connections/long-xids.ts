/**
 * 64-bit xids, which a ClickHouse client can ask for in its handshake. The server keeps such an xid as two ints, so that
 * the request path needs neither a bigint nor a second version:
 *
 *   xid       the sign and the low 31 bits. Everything except the reply header uses this alone, also as the logged cxid
 *   xidRest   the other 32 bits
 *
 * They are the two halves of the long with their highest bits exchanged. A reserved xid such as -2 keeps its value.
 */

/** The `xidRest` of the reserved xids, which are small negative numbers. */
export const RESERVED_XID_REST = -1;

/**
 * Returns `value` with the highest bit of `other`. This converts in both directions: `xid` is
 * `withSignOf(low, high)`, and `low` is `withSignOf(xid, xidRest)`.
 */
export function withSignOf(value: number, other: number): number {
  return (value & 0x7fffffff) | (other & 0x80000000);
}
