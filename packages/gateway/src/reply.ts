import type { Socket } from "node:net";

export type ReplyHeaders = Readonly<Record<string, string>>;

/** An HTTP response as plain data. Creating a Fetch API `Response` would cost more than the rest of a read. */
export interface Reply {
  readonly status: number;
  /** Header names are in lowercase. */
  readonly headers?: ReplyHeaders;
  /** The Content-Security-Policy. The default forbids all active content. */
  readonly policy?: string;
  readonly body?: string | Uint8Array | null;
  /** An alternative to `body`: plain data, which is encoded when it is sent, and charged meanwhile. */
  readonly json?: object;
  /**
   * An alternative to `body`: receives the socket after the headers are sent, and writes until either side closes it.
   */
  readonly stream?: (socket: Socket) => void;
}

export function jsonReply(json: object, status = 200, headers: ReplyHeaders = {}): Reply {
  return { status, headers: { "content-type": "application/json", ...headers }, json };
}
