import type { Socket } from "node:net";
import type { z } from "zod";

export type ReplyHeaders = Readonly<Record<string, string>>;

type DeepReadonly<T> = { readonly [Key in keyof T]: DeepReadonly<T[Key]> };

/** The JSON that a schema describes. */
export type JsonOf<Schema extends z.ZodType> = DeepReadonly<z.output<Schema>>;

/** An HTTP response as plain data. Creating a Fetch API `Response` would cost more than the rest of a read. */
export interface Reply<Json = object> {
  readonly status: number;
  /** Header names are in lowercase. The default of `cache-control` is `no-store`. */
  readonly headers?: ReplyHeaders;
  /** The Content-Security-Policy. The default forbids all active content. */
  readonly policy?: string;
  readonly body?: string | Uint8Array | null;
  /** An alternative to `body`: plain data, which is encoded when it is sent, and charged meanwhile. */
  readonly json?: Json;
  /**
   * An alternative to `body`: receives the socket after the headers are sent, and writes until either side closes it.
   */
  readonly stream?: (socket: Socket) => void;
}

export function jsonReply<Json extends object>(json: Json, status = 200, headers: ReplyHeaders = {}): Reply<Json> {
  return { status, headers: { "content-type": "application/json", ...headers }, json };
}
