import type { BorrowedReader } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";

/** The result of a request, as reported to hooks. */
export interface RequestOutcome {
  readonly err: number;
  readonly zxid: Zxid;
  readonly replyBytes: number;
}

/** Observes individual requests, for sampling or tracing. */
export interface RequestHook {
  /**
   * Called before a request is executed. `request` and `reader` are borrowed and valid only during this call.
   * @returns a callback for the outcome, or undefined to ignore the request
   */
  onRequest(
    connection: ClientConnection,
    request: PendingRequest,
    reader: BorrowedReader,
  ): ((outcome: RequestOutcome) => void) | undefined;
}

/** The length to which {@link truncatedCopy} truncates. */
export const MAX_KEPT_CHARS = 256;

/**
 * Truncates and copies client-supplied text for storage. A V8 slice would keep the original string, up to a megabyte,
 * in memory.
 */
export function truncatedCopy(text: string): string {
  return Buffer.from(text.slice(0, MAX_KEPT_CHARS)).toString();
}
