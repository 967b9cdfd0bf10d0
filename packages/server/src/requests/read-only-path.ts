import { ErrorCode } from "@vivarium/core/protocol";
import type { ClientConnection, PendingRequest } from "../connections/index.ts";
import type { OwnedWrite, WriteHost, WritePath } from "./write-path.ts";

/**
 * The write path of a server without a quorum: it refuses every write with NOTREADONLY. @see ReadOnlyRequestProcessor
 */
export class ReadOnlyPath implements WritePath {
  readonly #host: Pick<WriteHost, "dispatcher">;

  constructor(host: Pick<WriteHost, "dispatcher">) {
    this.#host = host;
  }

  submit(_write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    if (connection !== null && request !== null)
      this.#host.dispatcher.answer(connection, request, ErrorCode.NOTREADONLY);
  }

  /** Refuses the sync, because a server without a quorum cannot know whether it is up to date. */
  sync(_connection: ClientConnection, request: PendingRequest): boolean {
    request.refusal = ErrorCode.NOTREADONLY;
    return false;
  }
}
