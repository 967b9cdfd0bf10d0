import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, createSecureContext } from "node:tls";
import { certificates } from "../fuzz/certificates.ts";
import { compile, type Shape } from "./http-grammar.ts";
import type { SocketOpener } from "./socket-opener.ts";

const secureContext = createSecureContext({ ca: certificates("server").ca });
/** A slow reader reads once in this time. */
const SLOW_READ_MS = 100;

export interface HttpAttackOptions {
  readonly opener: SocketOpener;
  readonly port: number;
  /** The loopback addresses to connect from. */
  readonly addresses: readonly string[];
  readonly connections: number;
  /** A connection starts no further request once it has sent this much. */
  readonly bytesPerConnection: number;
}

/** Opens connections that all send one shape, and holds them until it is closed. */
export class HttpAttack {
  readonly shape: Shape;
  /** Resolves when every connection has sent everything or is closed. */
  readonly sent: Promise<unknown>;
  sentBytes = 0;
  readonly #sockets: Socket[] = [];
  #isClosed = false;

  constructor(shape: Shape, { opener, port, addresses, connections, bytesPerConnection }: HttpAttackOptions) {
    this.shape = shape;
    const partsOf = compile(shape);
    const run = async (_: unknown, i: number) => {
      const address = addresses[i % addresses.length] as string;
      const stream = await this.#connect((onData) => opener.open({ port, address, window: shape.window }, onData));
      await this.#send(stream, partsOf(bytesPerConnection));
    };
    this.sent = Promise.all(Array.from({ length: connections }, run));
  }

  close(): void {
    this.#isClosed = true;
    for (const socket of this.#sockets.splice(0)) reset(socket);
  }

  async #connect(open: (onData: (bytes: Buffer) => void) => Promise<Socket>): Promise<Duplex> {
    const { tls, port, reading } = this.shape;
    let handshake: Duplex | undefined;
    const socket = await open((bytes) => {
      if (handshake !== undefined) return void handshake.push(Buffer.from(bytes));
      if (reading === "at once") return;
      socket.pause();
      if (reading === "slowly") setTimeout(() => socket.resume(), SLOW_READ_MS);
    });
    if (this.#isClosed) return socket.destroy();
    this.#sockets.push(socket);
    let stream: Duplex = socket;
    if (tls && port !== "metrics") {
      // TLS would read ahead from a socket, so it gets only the bytes of the handshake. Responses are not decrypted.
      handshake = new Duplex({
        read() {},
        write: (bytes, _, done) => socket.write(bytes, done),
        final: (done) => socket.end(done),
      }).on("error", () => {});
      const secured = connectTls({ socket: handshake, secureContext, servername: "localhost" }).on("error", () => {});
      socket.on("close", () => secured.destroy());
      await new Promise((resolve) => {
        secured.once("secureConnect", resolve).once("close", resolve);
        socket.once("end", resolve).resume();
      });
      handshake = undefined;
      stream = secured;
    }
    if (reading === "never") socket.pause();
    else socket.resume();
    return stream;
  }

  async #send(stream: Duplex, parts: Iterable<Buffer>): Promise<void> {
    const { pauseMs, writeBytes, ending } = this.shape;
    for (const part of pauseMs === 0 ? [Buffer.concat([...parts])] : parts) {
      for (let at = 0; at < part.length; at += writeBytes) {
        if (stream.destroyed) return;
        const piece = part.subarray(at, at + writeBytes);
        this.sentBytes += piece.length;
        await new Promise((resolve) => stream.write(piece, resolve));
        // A write that the kernel takes at once does not let the well-behaved clients run.
        await nextTurn();
      }
      await sleep(pauseMs);
    }
    if (ending === "half-close") stream.end();
  }
}

/** A reset frees the port at once, and also reaches a server that has stopped reading. */
function reset(socket: Socket): void {
  if (socket.destroyed || socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}
