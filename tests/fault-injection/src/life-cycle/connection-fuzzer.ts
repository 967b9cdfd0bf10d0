import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { connect as connectTls, createSecureContext } from "node:tls";
import { ProtocolError } from "@vivarium/core/jute";
import type { SeededRandom } from "@vivarium/core/runtime";
import { SaslError } from "@vivarium/core/sasl";
import { certificates } from "../fuzz/certificates.ts";
import { join, pick } from "../fuzz/mutations.ts";
import type { Transport } from "./configuration.ts";
import type { Channel, Conversation } from "./conversations.ts";
import { faultyStream } from "./faulty-stream.ts";

export interface Port {
  readonly name: string;
  readonly number: number;
  readonly transport: Transport;
  readonly conversation: Conversation;
  /** The loopback addresses to connect from. */
  readonly sources: readonly string[];
}

/** A repeated or partial message can leave both sides waiting. After this time, that counts as a stall. */
const RESPONSE_WAIT_MS = 400;
/** The number of stalled and idle connections that stay open. It exceeds every limit of the servers' client ports. */
const MAX_HELD_CONNECTIONS = 300;

const contexts = (["TLSv1.2", "TLSv1.3"] as const).map((maxVersion) =>
  createSecureContext({ ...certificates("server"), maxVersion }),
);

class Interrupted extends Error {}

/** Opens connections with valid handshakes, and splits, repeats, stalls or cuts them below or above TLS. */
export class ConnectionFuzzer {
  /** The open connections that nothing is sent on any more, oldest first. */
  readonly #held = new Set<Socket>();

  /** Runs one connection. Returns whether the server answered in the port's protocol. */
  async fuzz(port: Port, random: SeededRandom): Promise<boolean> {
    const socket = open(port, random);
    const inbox = new Inbox();
    let ending = pick(random, ["hold", "cut"] as const);
    const onInterrupted = (kind: "stall" | "cut"): void => {
      ending = kind === "stall" ? "hold" : "cut";
      inbox.interrupt();
    };
    const faulty = (stream: Duplex) => faultyStream(stream, { random, onInterrupted });
    let stream: Duplex;
    if (!usesTls(port.transport, random)) stream = faulty(socket);
    else stream = random.int(2) === 0 ? secure(faulty(socket), random) : faulty(secure(socket, random));
    stream.on("data", (bytes: Buffer) => inbox.push(bytes));
    for (const closing of [socket, stream]) closing.on("end", inbox.interrupt).on("close", inbox.interrupt);

    const isAnswered = await converse(port.conversation, { stream, inbox, random });
    if (ending === "hold") this.#hold(socket);
    else cut(socket, random);
    return isAnswered;
  }

  /**
   * Opens many connections that then all send `bytes` at once, so that they exceed the limit of a later stage on a machine
   * of any speed. Every second one sends its first byte early, so that they wait in two stages, each with its own limit.
   */
  async burst(port: Port, { count, random, bytes }: BurstOptions): Promise<void> {
    const waiting: { socket: Socket; stream: Socket; rest: Uint8Array }[] = [];
    const openSome = async (): Promise<void> => {
      while (waiting.length < count) {
        const socket = open({ ...port, sources: port.sources.slice(0, 1) }, random);
        const stream = port.transport === "tls" ? secure(socket, random) : socket;
        const [message, earlyBytes] = [bytes(), waiting.length % 2];
        waiting.push({ socket, stream, rest: message.subarray(earlyBytes) });
        stream.write(message.subarray(0, earlyBytes));
        await eventOrStall(stream, stream === socket ? "connect" : "secureConnect");
      }
    };
    // More connections at once would overflow the port's backlog.
    await Promise.all(Array.from({ length: 50 }, openSome));
    for (const { stream, rest } of waiting) stream.write(rest);
    await Promise.all(waiting.map(({ stream }) => eventOrStall(stream, "data")));
    for (const { socket } of waiting) cut(socket, random);
  }

  closeAll(): void {
    for (const socket of this.#held) socket.destroy();
  }

  #hold(socket: Socket): void {
    if (socket.destroyed) return;
    this.#held.add(socket);
    socket.once("close", () => this.#held.delete(socket));
    const [oldest] = this.#held;
    if (oldest === undefined || this.#held.size <= MAX_HELD_CONNECTIONS) return;
    this.#held.delete(oldest);
    oldest.destroy();
  }
}

interface BurstOptions {
  readonly count: number;
  readonly random: SeededRandom;
  bytes(): Uint8Array;
}

function open({ number: port, sources }: Port, random: SeededRandom): Socket {
  const socket = connect({ host: "127.0.0.1", port, localAddress: pick(random, sources), noDelay: true });
  return socket.on("error", () => {});
}

/** Resolves when the stream emits `event` or closes, or after `RESPONSE_WAIT_MS`. */
async function eventOrStall(stream: Socket, event: string): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await new Promise((resolve) => {
    timer = setTimeout(resolve, RESPONSE_WAIT_MS);
    stream.once(event, resolve).once("close", resolve);
  });
  clearTimeout(timer);
}

/** One connection in 16 uses the wrong transport. */
function usesTls(transport: Transport, random: SeededRandom): boolean {
  if (transport === "unified") return random.int(2) === 0;
  return (transport === "tls") !== (random.int(16) === 0);
}

function secure(socket: Duplex, random: SeededRandom): Socket {
  const secured = connectTls({ socket, secureContext: pick(random, contexts), servername: "localhost" });
  // After the server's FIN, the TLS socket would shut down the TCP socket. A reset then fails and leaks the descriptor.
  const destroy = () => secured.destroy();
  return secured.on("error", destroy).on("end", destroy);
}

/** Closes a connection with a reset, which also frees its port at once, or with a FIN first. */
function cut(socket: Socket, random: SeededRandom): void {
  if (socket.destroyed || socket.connecting || socket.writableEnded) socket.destroy();
  else if (random.int(2) === 0) socket.resetAndDestroy();
  else socket.end().setTimeout(RESPONSE_WAIT_MS, () => socket.destroy());
}

async function converse(
  conversation: Conversation,
  { stream, inbox, random }: { stream: Duplex; inbox: Inbox; random: SeededRandom },
): Promise<boolean> {
  const queued: Uint8Array[] = [];
  const flush = (): void => {
    if (queued.length > 0) stream.write(join(...queued.splice(0)));
  };
  const channel: Channel = {
    random,
    send: (bytes) => queued.push(bytes),
    receive: () => {
      flush();
      return inbox.next();
    },
  };
  try {
    await conversation(channel);
    flush();
    return true;
  } catch (error) {
    // After a fault, the server's answer may not be the one that the conversation expects.
    if (error instanceof Interrupted || error instanceof ProtocolError || error instanceof SaslError) return false;
    throw error;
  }
}

/** The bytes that a server has sent on one connection. */
class Inbox {
  readonly #chunks: Uint8Array[] = [];
  #isInterrupted = false;
  #wake = (): void => {};

  push(bytes: Uint8Array): void {
    this.#chunks.push(bytes);
    this.#wake();
  }

  readonly interrupt = (): void => {
    this.#isInterrupted = true;
    this.#wake();
  };

  /** @throws Interrupted */
  async next(): Promise<Uint8Array> {
    if (this.#chunks.length === 0 && !this.#isInterrupted) {
      const timer = setTimeout(this.interrupt, RESPONSE_WAIT_MS);
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      clearTimeout(timer);
    }
    if (this.#chunks.length === 0) throw new Interrupted();
    return join(...this.#chunks.splice(0));
  }
}
