import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { MemoryAccount, MemoryBudget, MemoryKind } from "../base/index.ts";
import { clientKeyOf } from "./http-client-key.ts";

/** Estimated memory of one request, with headers of the largest size that Node.js accepts. */
const REQUEST_BYTES = 32 << 10;
/** Estimated overhead of each header name and value. */
const HEADER_STRING_BYTES = 64;
/** Estimated overhead of each chunk of a body. Node.js allocates a buffer even for a chunk of one byte. */
const CHUNK_BYTES = 512;

/**
 * Charges the HTTP input that no handler has read yet to the memory budget. If the budget reclaims that memory, the
 * connection is closed.
 */
export class HttpInputMemory {
  readonly #budget: MemoryBudget;
  readonly #kind: MemoryKind;
  readonly #accounts = new WeakMap<Socket, MemoryAccount>();

  constructor(budget: MemoryBudget, kind: MemoryKind) {
    this.#budget = budget;
    this.#kind = kind;
  }

  /** Charges a request without its body. Returns a function that releases the charge. */
  chargeHead({ socket, rawHeaders }: IncomingMessage): () => void {
    const account = this.#accountOf(socket);
    const bytes = REQUEST_BYTES + HEADER_STRING_BYTES * rawHeaders.length;
    account.charge(bytes);
    return () => account.release(bytes);
  }

  /** Charges the chunks of a request's body while they wait to be read. */
  chargeBody(request: IncomingMessage): void {
    const account = this.#accountOf(request.socket);
    let chunks = 0;
    let chargedBytes = 0;
    const update = (): void => {
      const bytes = request.readableLength === 0 ? 0 : request.readableLength + CHUNK_BYTES * chunks;
      account.set(account.bytes + bytes - chargedBytes);
      chargedBytes = bytes;
    };
    // A stream has no event for a chunk that it buffers.
    const push = request.push.bind(request);
    request.push = (chunk, encoding) => {
      chunks = request.readableLength === 0 ? 1 : chunks + 1;
      const wantsMore = push(chunk, encoding);
      update();
      return wantsMore;
    };
    request.once("end", update);
  }

  #accountOf(socket: Socket): MemoryAccount {
    const existing = this.#accounts.get(socket);
    if (existing !== undefined) return existing;
    const owner = clientKeyOf(socket.remoteAddress ?? "");
    const account = this.#budget.open({ kind: this.#kind, owner, shed: () => socket.destroy() });
    if (socket.destroyed) account.close();
    else socket.once("close", () => account.close());
    this.#accounts.set(socket, account);
    return account;
  }
}
