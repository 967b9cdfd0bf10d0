import assert from "node:assert/strict";
import { decode, FrameBuffer, Reader, Writer } from "@vivarium/core/jute";
import {
  ConnectRequest,
  ConnectResponse,
  CreateResponse,
  errorName,
  GetDataResponse,
  ReplyHeader,
  RequestHeader,
  SpecialXid,
  WatcherEvent,
} from "@vivarium/core/protocol";
import type { Connection } from "@vivarium/core/runtime";
import type { Request } from "./requests.ts";

const MAX_FRAME_BYTES = 1 << 27;

export interface Reply {
  readonly kind: "reply";
  readonly xid: number;
  readonly zxid: number;
  readonly err: number;
  readonly body: Uint8Array;
}

export interface Event {
  readonly kind: "event";
  readonly zxid: number;
  readonly type: number;
  readonly path: string;
}

export type Packet = Reply | Event;

export interface HandshakeResponse extends ConnectResponse {
  /** The optional read-only flag after the ConnectResponse record. */
  readonly readOnly: boolean | undefined;
}

export interface HandshakeOptions extends Partial<ConnectRequest> {
  /** null omits the flag, as ZooKeeper 3.3 and older clients do. */
  readonly readOnly?: boolean | null;
}

/**
 * A low-level ZooKeeper client for tests. It sends exactly the given bytes and records every packet in order of
 * arrival. With a virtual clock, nothing arrives until the test advances it.
 */
export class RawClient {
  readonly connection: Connection;
  /** The packets received after the ConnectResponse. */
  readonly packets: Packet[] = [];
  /** If set, receives the packets instead of `packets`. Long-running tests use it to avoid retaining them. */
  onPacket: ((packet: Packet) => void) | undefined;
  connectResponse: HandshakeResponse | undefined;
  /** Whether the server has closed the connection. */
  isClosed = false;
  readonly #frames = new FrameBuffer(MAX_FRAME_BYTES);
  readonly #settle: () => Promise<void>;
  readonly #chunks: Uint8Array[] = [];
  #xid = 0;

  /** @param settle Runs the server until it has responded. Not needed if the test only uses the `send` methods. */
  constructor(connection: Connection, settle: () => Promise<void> = async () => {}) {
    this.connection = connection;
    this.#settle = settle;
    connection.onData = (chunk) => this.#receive(chunk);
    connection.onEnd = () => {
      this.isClosed = true;
      connection.end();
    };
    connection.onClose = () => {
      this.isClosed = true;
    };
  }

  sendBytes(bytes: Uint8Array | string): void {
    this.connection.write(typeof bytes === "string" ? Buffer.from(bytes, "latin1") : bytes);
  }

  sendFrame(payload: Uint8Array): void {
    this.sendBytes(framed(payload));
  }

  /** Sends a ConnectRequest. Returns the response, or undefined if the server closed the connection instead. */
  async handshake(options: HandshakeOptions = {}): Promise<HandshakeResponse | undefined> {
    this.sendConnectRequest(options);
    await this.#settle();
    return this.connectResponse;
  }

  sendConnectRequest({ readOnly = false, ...fields }: HandshakeOptions = {}): void {
    const writer = new Writer();
    ConnectRequest.write(writer, {
      protocolVersion: 0,
      lastZxidSeen: 0,
      timeOut: 10_000,
      sessionId: 0n,
      passwd: new Uint8Array(16),
      ...fields,
    });
    if (readOnly !== null) writer.bool(readOnly);
    this.sendFrame(writer.copy());
  }

  /** Sends a request without waiting, and returns its xid. */
  send(request: Request, xid = request.xid ?? ++this.#xid): number {
    this.sendBytes(requestFrame(request, xid));
    return xid;
  }

  /** Sends several pipelined requests in one write. */
  sendBatch(...requests: readonly Request[]): void {
    this.sendBytes(Buffer.concat(requests.map((request) => requestFrame(request, request.xid ?? ++this.#xid))));
  }

  /** Sends a request, runs the server, and returns the reply. */
  async call(request: Request): Promise<Reply> {
    const before = this.packets.length;
    const xid = this.send(request);
    await this.#settle();
    const reply = this.packets.slice(before).find((packet) => packet.kind === "reply" && packet.xid === xid);
    assert.ok(
      reply?.kind === "reply",
      `no reply to xid ${xid}; the connection is ${this.isClosed ? "closed" : "open"}`,
    );
    return reply;
  }

  /** Like `call`, but returns only the name of the reply's error code. */
  async outcome(request: Request): Promise<string> {
    return errorName((await this.call(request)).err);
  }

  /** All replies since the last `take`. */
  get replies(): Reply[] {
    return this.packets.filter((packet) => packet.kind === "reply");
  }

  replyTo(xid: number): Reply | undefined {
    return this.replies.find((reply) => reply.xid === xid);
  }

  /** Returns and clears the received packets. */
  take(): Packet[] {
    return this.packets.splice(0);
  }

  /** All received bytes as text, for the response to a four-letter word. */
  get text(): string {
    return Buffer.concat(this.#chunks).toString("utf8");
  }

  /** The credentials for resuming the session. */
  get session(): { sessionId: bigint; passwd: Uint8Array | null } {
    assert.ok(this.connectResponse, "no session was granted");
    return { sessionId: this.connectResponse.sessionId, passwd: this.connectResponse.passwd };
  }

  #receive(chunk: Uint8Array): void {
    if (this.onPacket === undefined) this.#chunks.push(chunk);
    if (this.#isText) return;
    this.#frames.append(chunk);
    while (this.#frames.next()) this.#handleFrame(this.#frames.bytes.slice(this.#frames.start, this.#frames.end));
  }

  /**
   * Whether the server sent a four-letter word response. Read as a frame length, its first bytes would be far too
   * large.
   */
  get #isText(): boolean {
    const [first] = this.#chunks;
    return first !== undefined && first[0] !== 0;
  }

  #handleFrame(payload: Uint8Array): void {
    const reader = new Reader(payload);
    if (this.connectResponse === undefined) {
      const response = ConnectResponse.read(reader);
      this.connectResponse = { ...response, readOnly: reader.remaining > 0 ? reader.bool() : undefined };
      return;
    }
    const packet = readPacket(reader, payload);
    if (this.onPacket === undefined) this.packets.push(packet);
    else this.onPacket(packet);
  }
}

function readPacket(reader: Reader, payload: Uint8Array): Packet {
  const { xid, zxid, err } = ReplyHeader.read(reader);
  if (xid !== SpecialXid.notification)
    return { kind: "reply", xid, zxid, err, body: payload.subarray(payload.length - reader.remaining) };
  const { type, path } = WatcherEvent.read(reader);
  return { kind: "event", zxid, type, path };
}

/** Encodes a request with its header and length prefix. */
export function requestFrame(request: Request, xid: number): Uint8Array {
  const writer = new Writer();
  RequestHeader.write(writer, { xid, type: request.type });
  writer.raw(request.record);
  return framed(writer.copy());
}

export function framed(payload: Uint8Array): Uint8Array {
  const frame = new Uint8Array(4 + payload.length);
  new DataView(frame.buffer).setInt32(0, payload.length);
  frame.set(payload, 4);
  return frame;
}

/** Summarizes packets as short strings: "#3 OK", "#4 NONODE", "event 3 /a". */
export function summarizePackets(packets: readonly Packet[]): string[] {
  return packets.map((packet) =>
    packet.kind === "event" ? `event ${packet.type} ${packet.path}` : `#${packet.xid} ${errorName(packet.err)}`,
  );
}

/** Returns the data in a getData reply as text. */
export function dataOf(reply: Reply): string {
  return Buffer.from(decode(GetDataResponse, reply.body).data ?? []).toString("utf8");
}

export function createdPath(reply: Reply): string {
  return decode(CreateResponse, reply.body).path;
}
