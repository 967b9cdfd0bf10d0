import { type BorrowedFrames, BorrowedReader } from "@vivarium/core/jute";

/** The `protocolVersion` with which a ClickHouse client asks for 64-bit xids. The response repeats it. */
export const LONG_XID_VERSION = 11;
/** The `protocolVersion` with which a ClickHouse client asks to append a trace context to its requests. */
const TRACING_VERSION = 12;
/** The length prefix of a ConnectRequest with a 16-byte password, without and with the read-only flag. */
const REQUEST_LENGTHS = [44, 45];

/** What a client asks for in its first frame. */
export type KeeperHandshake =
  { readonly kind: "standard" | "incomplete" | "longXids" } | { readonly kind: "unsupported"; readonly reason: string };

/**
 * Recognizes ClickHouse Keeper's variants of the ConnectRequest, which is the current frame. They insert flags after
 * `protocolVersion` without counting them in the length prefix.
 *
 * Version 10 (compression) has no flags. It is treated as a standard request, and version 0 in the response declines it.
 *
 * @returns "incomplete" if the last byte has not arrived; the frame has then been put back. With "longXids", the current
 *   frame has the layout of a standard ConnectRequest, but its `protocolVersion` is meaningless.
 */
export function readKeeperHandshake(frames: BorrowedFrames): KeeperHandshake {
  if (!REQUEST_LENGTHS.includes(frames.end - frames.start)) return { kind: "standard" };
  const reader = new BorrowedReader(frames.bytes, frames.start, frames.end);
  const version = reader.int();
  if (version === TRACING_VERSION) return unsupported("tracing", "pass_opentelemetry_tracing_context");
  if (version !== LONG_XID_VERSION) return { kind: "standard" };
  if (reader.bool()) return unsupported("compression", "use_compression");
  if (!frames.extend(1)) return { kind: "incomplete" };
  // Dropping one byte of the version moves the fields after the flag to their standard offsets.
  frames.start++;
  return { kind: "longXids" };
}

function unsupported(feature: string, setting: string): KeeperHandshake {
  const reason = `ClickHouse Keeper's ${feature} is not supported: set ${setting} to false in the <zookeeper> section of ClickHouse's configuration`;
  return { kind: "unsupported", reason };
}
