/** The path of writes where there is no quorum: it ends here, with NOTREADONLY. @see ReadOnlyRequestProcessor */
import { ErrorCode } from "@vivarium/core/protocol";
import type { ClientConnection } from "../connections/client-connection.ts";
import type { PendingRequest } from "../connections/intake.ts";
import type { OwnedWrite, WriteHost, WritePath } from "./write-path.ts";

export class ReadOnlyPath implements WritePath {
  readonly #host: Pick<WriteHost, "dispatcher">;

  constructor(host: Pick<WriteHost, "dispatcher">) {
    this.#host = host;
  }

  submit(_write: OwnedWrite, connection: ClientConnection | null, request: PendingRequest | null): void {
    if (connection !== null && request !== null)
      this.#host.dispatcher.answer(connection, request, ErrorCode.NOTREADONLY);
  }

  /** Nobody here can say that all is known. */
  sync(_connection: ClientConnection, request: PendingRequest): boolean {
    request.refusal = ErrorCode.NOTREADONLY;
    return false;
  }
}
