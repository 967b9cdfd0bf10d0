import type { LogLevel } from "@vivarium/core/runtime";
import type { HandshakeConfig } from "../tls/index.ts";

/** What the main thread passes to each I/O thread. It is copied, so it contains only plain data. */
export interface IoThreadOptions {
  /** The TLS settings of the client ports; undefined if they accept only plaintext. */
  readonly tls: HandshakeConfig | undefined;
  readonly useNodeInternals: boolean;
  readonly logLevel: LogLevel;
}
