import { type ErrorSource, type Operation, Request } from "../request.ts";

export interface ReplyHandler<T> {
  onReply(value: T): void;
  /** Called with the code of an error response. */
  onError(code: number): void;
}

/**
 * A request that the client makes for itself, on one connection. Its handler runs synchronously, before the next packet
 * is read. If the connection ends first, the request is not resent and the handler is not called.
 */
export class InternalRequest<T = unknown> extends Request {
  readonly handler: ReplyHandler<T>;
  /** The zxid in the header of the response. It is set before the handler is called. */
  replyZxid = 0;

  constructor(operation: Operation, path: string, handler: ReplyHandler<T>) {
    super(operation, path, 0);
    this.handler = handler;
    this.attempts = Number.POSITIVE_INFINITY;
  }

  override succeed(value: unknown): void {
    super.succeed(undefined);
    this.handler.onReply(value as T);
  }

  /** Settles without an error, because no caller holds the promise. */
  override fail(_source: ErrorSource): void {
    super.succeed(undefined);
  }
}
