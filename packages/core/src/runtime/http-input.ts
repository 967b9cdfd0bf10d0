/**
 * Bounds the memory and the time that the input of an HTTP connection can take, whatever its client sends and whatever its
 * handler reads.
 *
 *   socket ─► unparsed input ─► input queue ─► parser ─► at most two unfinished requests ─► unread body ─► handler
 *             (one buffer)                                                                  (one buffer each)
 *
 * The limits apply below the "request" event and do not depend on headers. Node.js answers some requests without that event,
 * and the headers that it reports may be incomplete.
 */
import { type IncomingMessage, type Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { invariant, type MemoryAccount, type MemoryAccounts, type MemoryKind } from "../base/index.ts";
import { clientKeyOf } from "./http-client-key.ts";
import type { InputQueue } from "./input-queue.ts";
import type { LogThrottle } from "./log/index.ts";
import { UnreadInput } from "./unread-input.ts";

/**
 * The request in progress and one more. A client that does not pipeline needs the second, because its next request can arrive
 * before Node.js reports that the last response was sent.
 */
const MAX_UNFINISHED = 2;
/**
 * The parser gets its input in small parts, because it cannot be interrupted. It would turn one read of 64 KiB into thousands of
 * requests, which stay in memory until the end of the event-loop turn even if the connection is closed.
 */
const PARSER_CHUNK_BYTES = 1 << 10;
/** A paused socket delivers at most the rest of one read of 64 KiB, and with TLS a record that began in the previous read. */
const UNPARSED_LIMITS = { maxChunkBytes: PARSER_CHUNK_BYTES, pauseBytes: 4 << 10, maxBytes: 128 << 10 };
const BODY_LIMITS = { pauseBytes: 16 << 10, maxBytes: 24 << 10 };
/** The most that a request holds besides its unread body: 16 KiB each of headers and trailers, and their objects. */
const WAITING_REQUEST_BYTES = 64 << 10;

export interface HttpInputOptions {
  readonly budget: MemoryAccounts;
  readonly memoryKind: MemoryKind;
  readonly log: LogThrottle;
  /** The port's queue, in which each chunk waits for the parser. */
  readonly queue: InputQueue;
}

const inputs = new WeakMap<Socket, HttpInput>();

/** Limits the input of each connection. The server must have been created with {@link CountedResponse}, and not have TLS yet. */
export function limitInput(server: Server, options: HttpInputOptions): void {
  server.prependListener("connection", (socket: Socket) => inputs.set(socket, new HttpInput(socket, options)));
  // Unless the socket gets a second "data" listener, Node.js bypasses the stream and feeds the parser directly. It then also
  // feeds a paused parser with the TLS records that have already been read, which fails with HPE_PAUSED.
  server.on("connection", (socket: Socket) => socket.on("data", () => {}));
}

/** Node.js constructs a response for every request, before the request's body arrives, even if it answers the request itself. */
export class CountedResponse<Request extends IncomingMessage = IncomingMessage> extends ServerResponse<Request> {
  // Node.js passes further arguments, which its type declarations omit.
  constructor(...args: [request: Request]) {
    super(...args);
    const input = inputs.get(args[0].socket);
    invariant(input !== undefined, "an HTTP request arrived on a connection without input limits");
    input.add(args[0], this);
  }
}

/** The input of one connection. If the memory budget reclaims it, the connection is closed. */
class HttpInput {
  readonly #socket: Socket;
  readonly #options: HttpInputOptions;
  #account: MemoryAccount | undefined;
  #unfinishedCount = 0;

  constructor(socket: Socket, options: HttpInputOptions) {
    this.#socket = socket;
    this.#options = options;
    splitBufferedInput(socket);
    const address = clientKeyOf(socket.remoteAddress ?? "");
    const awaitTurn = (step: () => void) => options.queue.push(address, step);
    UnreadInput.attachTo(socket, { ...UNPARSED_LIMITS, awaitTurn, onResize: this.#newCharge() });
  }

  add(request: IncomingMessage, response: ServerResponse): void {
    if (++this.#unfinishedCount > MAX_UNFINISHED) return this.#refusePipelining();
    response.on("finish", () => this.#unfinishedCount--);

    // An unread body is charged by its buffer's capacity, not by its limit. Every upload on a reused connection is unread for an
    // event-loop turn, and a few hundred small ones would otherwise exhaust a small budget.
    UnreadInput.attachTo(request, { ...BODY_LIMITS, onResize: this.#newCharge() });
    if (this.#unfinishedCount === 1) return;
    const chargeWaiting = this.#newCharge();
    chargeWaiting(WAITING_REQUEST_BYTES);
    response.once("socket", () => chargeWaiting(0));
  }

  #refusePipelining(): void {
    const socket = this.#socket;
    if (!socket.destroyed) {
      const fields = { port: socket.localPort, client: socket.remoteAddress };
      this.#options.log.warn("closed an HTTP connection that pipelines requests; wait for each response", fields);
    }
    // A destroyed stream still emits the chunks that it has buffered, unless it is paused. It cannot be paused afterwards.
    socket.pause().destroy();
  }

  /** Returns a function that sets the size of one part of the connection's charge. */
  #newCharge(): (bytes: number) => void {
    let chargedBytes = 0;
    return (bytes) => {
      if (bytes === chargedBytes || this.#socket.destroyed) return;
      const growthBytes = bytes - chargedBytes;
      chargedBytes = bytes;
      this.#account ??= this.#openAccount();
      this.#account.set(this.#account.bytes + growthBytes);
    };
  }

  #openAccount(): MemoryAccount {
    const socket = this.#socket;
    const { budget, memoryKind: kind } = this.#options;
    const account = budget.open({ kind, owner: clientKeyOf(socket.remoteAddress ?? ""), shed: () => socket.destroy() });
    socket.once("close", () => account.close());
    return account;
  }
}

/** Splits what a TLS socket has received while its client's certificate was being verified. */
function splitBufferedInput(socket: Socket): void {
  if (socket.readableLength === 0) return;
  // Without a size, `read` returns only the first chunk.
  const input: Buffer = socket.read(socket.readableLength);
  for (let end = input.length; end > 0; end -= PARSER_CHUNK_BYTES) {
    socket.unshift(input.subarray(Math.max(0, end - PARSER_CHUNK_BYTES), end));
  }
}
