import type { IncomingMessage, ServerResponse } from "node:http";
import { Problem } from "../problem.ts";
import type { Reply, ReplyHeaders } from "../reply.ts";
import { encodeJson } from "./encode-json.ts";
import type { BufferLease, HttpBufferPool } from "./http-buffer-pool.ts";

/**
 * The default Content Security Policy. Znode data may be untrusted HTML, which a browser must never run in this origin.
 */
const SANDBOX_POLICY = "default-src 'none'; frame-ancestors 'none'; sandbox";
/**
 * The maximum size of a response that is not charged to the buffer pool, because it fits into the kernel's socket
 * buffer.
 */
const SMALL_BYTES = 16 << 10;
/** The connection is closed if the client reads nothing of a large response for this long. */
const STALLED_MS = 30_000;
/** Base64 makes data a third larger. The rest is room for the JSON around it. */
const ENCODING_FACTOR = 2;
const EMPTY = Buffer.alloc(0);

/** The body size limit and the buffer pool, which all requests of a gateway share. */
export interface BodyLimits {
  readonly maxBodyBytes: number;
  readonly buffers: HttpBufferPool;
}

/** One request and its response. The memory of both is accounted for, so that slow clients cannot exhaust it. */
export class HttpExchange {
  /**
   * The client (its address or IPv6 network) to which the request's resources are charged. Set once the caller is
   * known.
   */
  client = "";
  readonly #incoming: IncomingMessage;
  readonly #outgoing: ServerResponse;
  readonly #limits: BodyLimits;
  #lease: BufferLease | undefined;

  constructor(incoming: IncomingMessage, outgoing: ServerResponse, limits: BodyLimits) {
    this.#incoming = incoming;
    this.#outgoing = outgoing;
    this.#limits = limits;
  }

  /** Returns a request header. `name` must be in lowercase. */
  readonly header = (name: string): string | undefined => this.#incoming.headers[name] as string | undefined;

  /**
   * Calls `callback` when the response has been sent or the client has disconnected, immediately if that has already
   * happened.
   */
  onFinished(callback: () => void): void {
    if (this.#outgoing.destroyed) callback();
    else this.#outgoing.setMaxListeners(0).on("close", callback);
  }

  /** Closes the connection without a response. */
  abort(): void {
    this.#outgoing.destroy();
  }

  /**
   * Charges memory to the request until it ends. A negative number releases memory earlier.
   * @throws Problem 503
   */
  reserveMemory(bytes: number): void {
    if (bytes <= 0) this.#lease?.release(-bytes);
    else if (!this.#tryReserveMemory(bytes)) throw buffersFull();
  }

  /**
   * Reads the complete request body.
   * @throws Problem 400 if it is incomplete, 413 if it is too large, or 503 if the buffer pool is full
   */
  body({ hasEncodedData = false }: { readonly hasEncodedData?: boolean } = {}): Promise<Buffer> {
    const maxNodeBytes = this.#limits.maxBodyBytes;
    const maxBodyBytes = hasEncodedData ? ENCODING_FACTOR * maxNodeBytes : maxNodeBytes;
    const incoming = this.#incoming;
    const declaredBytes = Number(this.header("content-length") ?? maxBodyBytes);
    return new Promise((resolve, reject) => {
      // Use one buffer that doubles in size. A list of chunks would cost a hundred times the size of a body sent byte
      // by byte.
      let body = EMPTY;
      let sizeBytes = 0;
      // The rest of the body is discarded. Closing the connection during the upload would hide the response from the
      // client.
      const refuse = (problem: Problem) => {
        incoming.off("data", onData);
        this.#lease?.release(body.length);
        body = EMPTY;
        reject(problem);
      };
      const onData = (chunk: Buffer) => {
        const endBytes = sizeBytes + chunk.length;
        if (endBytes > maxBodyBytes) return refuse(tooLarge(maxNodeBytes));
        if (endBytes > body.length) {
          const capacity = Math.max(endBytes, Math.min(2 * body.length, declaredBytes));
          if (!this.#tryReserveMemory(capacity - body.length)) return refuse(buffersFull());
          body = Buffer.concat([body], capacity);
        }
        sizeBytes += chunk.copy(body, sizeBytes);
      };
      incoming.on("data", onData).once("end", () => resolve(body.subarray(0, sizeBytes)));
      if (declaredBytes > maxBodyBytes) refuse(tooLarge(maxNodeBytes));
      this.onFinished(() => incoming.readableEnded || refuse(new Problem(400, "The request body is incomplete.")));
    });
  }

  /**
   * Sends the response.
   * @param extraHeaders headers that do not depend on the reply, such as those for CORS
   */
  send(reply: Reply, extraHeaders: ReplyHeaders | undefined): void {
    const { status, headers, stream, policy = SANDBOX_POLICY } = reply;
    const outgoing = this.#outgoing;
    const { method, socket } = this.#incoming;
    const body = this.#chargedBodyOf(reply);
    // If the buffer pool is full, only a GET gets a 503. For a write, a 503 would wrongly imply that it was not
    // applied, so the connection is closed, which leaves the outcome unknown.
    if (body === undefined) return method === "GET" ? this.send(buffersFull().toReply(), extraHeaders) : this.abort();
    const sizeBytes = sizeOf(body);
    if (sizeBytes > SMALL_BYTES) outgoing.setTimeout(STALLED_MS);
    const lines = ["x-content-type-options", "nosniff", "content-security-policy", policy];
    // Without this header, a cache may guess how long a response is fresh, and may give it to other callers.
    if (headers?.["cache-control"] === undefined) lines.push("cache-control", "no-store");
    for (const name in headers) lines.push(name, headers[name] as string);
    for (const name in extraHeaders) lines.push(name, extraHeaders[name] as string);
    if (stream === undefined && status !== 204 && status !== 304) lines.push("content-length", String(sizeBytes));
    // A stream ends when its connection closes. Without chunked encoding, all readers can share the same bytes.
    if (stream !== undefined) outgoing.useChunkedEncodingByDefault = false;
    outgoing.writeHead(status, lines);
    if (stream === undefined || method === "HEAD") return void outgoing.end(body);
    outgoing.flushHeaders();
    stream(socket);
  }

  /** Returns the body of a reply, or undefined if the pool is full. */
  #chargedBodyOf({ body = null, json }: Reply): string | Uint8Array | null | undefined {
    const encoded = json === undefined ? body : encodeJson(json, (bytes) => this.#tryReserveMemory(bytes));
    if (json !== undefined && typeof encoded !== "string") return encoded;
    const sizeBytes = sizeOf(encoded);
    return sizeBytes <= SMALL_BYTES || this.#tryReserveMemory(sizeBytes) ? encoded : undefined;
  }

  /**
   * Charges bytes until the exchange ends.
   * @returns false if the pool is full
   */
  #tryReserveMemory(bytes: number): boolean {
    if (this.#lease === undefined) {
      this.#lease = this.#limits.buffers.lease(this.client, () => this.abort());
      this.onFinished(this.#lease.close);
    }
    return this.#lease.grow(bytes);
  }
}

function sizeOf(body: string | Uint8Array | null | undefined): number {
  return typeof body === "string" ? Buffer.byteLength(body) : (body?.length ?? 0);
}

function tooLarge(maxBytes: number): Problem {
  return new Problem(413, `The body exceeds the maximum node size of ${maxBytes} bytes (jute.maxbuffer).`);
}

function buffersFull(): Problem {
  const detail = "Too many large requests and responses are in flight. Try again later.";
  return new Problem(503, detail, { headers: { "retry-after": "5" } });
}
