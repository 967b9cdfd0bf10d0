import { FrameBuffer, Reader } from "@vivarium/core/jute";
import { ConnectResponse } from "@vivarium/core/protocol";
import { type Connection, NodeNetwork, type SeededRandom } from "@vivarium/core/runtime";
import { framed } from "@vivarium/test-support";
import type { Session } from "@vivarium/test-support/processes";
import { type Malformed, malformed } from "./malformed.ts";
import { connectRequest } from "./valid-requests.ts";

const NEW_SESSION: Session = { id: 0n, password: new Uint8Array(16) };
const MAX_FRAMES = 8;
const RESPONSE_DEADLINE_MS = 20_000;
const network = new NodeNetwork();

/** A source of malformed input. */
export interface Fuzzer {
  /** Opens one connection and sends at most `limit` malformed inputs. Returns their names. */
  fuzz(limit: number): Promise<string[]>;
}

export interface Target {
  readonly port: number;
  readonly random: SeededRandom;
}

/** Holds connections that were left open in the middle of a frame. The oldest is closed when the limit is exceeded. */
export class HangingConnections {
  readonly #limit: number;
  readonly #connections: Connection[] = [];

  constructor(limit: number) {
    this.#limit = limit;
  }

  add(connection: Connection): void {
    this.#connections.push(connection);
    if (this.#connections.length > this.#limit) this.#connections.shift()?.destroy();
  }

  clear(): void {
    for (const connection of this.#connections.splice(0)) connection.destroy();
  }
}

/**
 * Sends a few malformed frames per connection. Some replace the ConnectRequest, but most are sent within a session. The
 * session is resumed instead of recreated, so that the transaction log is not the bottleneck. On the TLS port, it sends
 * a malformed ClientHello.
 */
export class FrameFuzzer implements Fuzzer {
  readonly #port: number;
  readonly #random: SeededRandom;
  readonly #isSecure: boolean;
  readonly #hanging: HangingConnections;
  #session = NEW_SESSION;

  constructor({
    port,
    random,
    isSecure,
    hanging,
  }: Target & { readonly isSecure: boolean; readonly hanging: HangingConnections }) {
    this.#port = port;
    this.#random = random;
    this.#isSecure = isSecure;
    this.#hanging = hanging;
  }

  /** Resolves when the server has closed the connection, or when the connection is deliberately left hanging. */
  async fuzz(limit: number): Promise<string[]> {
    const initialStage = this.#isSecure ? "hello" : "new";
    const stage = this.#isSecure || this.#random.int(5) === 0 ? initialStage : "open";
    const count = Math.min(limit, stage === "open" ? 1 + this.#random.int(MAX_FRAMES) : 1);
    const frames: Malformed[] = [];
    while (frames.length < count && !frames.at(-1)?.hangs) frames.push(malformed(this.#random, stage));
    const before = stage === "open" ? [framed(connectRequest(this.#session))] : [];
    const bytes = Buffer.concat([...before, ...frames.map((frame) => frame.bytes)]);
    await this.#send(new Uint8Array(bytes), { hangs: frames.at(-1)?.hangs ?? false, session: stage === "open" });
    return frames.map(({ name }) => name);
  }

  #send(bytes: Uint8Array, { hangs, session }: { hangs: boolean; session: boolean }): Promise<void> {
    return new Promise((resolve, reject) => {
      const connection = network.connect({ host: "127.0.0.1", port: this.#port });
      const deadline = setTimeout(() => {
        connection.destroy();
        reject(new Error(`the server did not close a half-closed connection within ${RESPONSE_DEADLINE_MS} ms`));
      }, RESPONSE_DEADLINE_MS);
      const frames = new FrameBuffer(1 << 24);
      let hasResponse = !session;
      connection.onConnect = () => {
        connection.write(bytes);
        if (!hangs) connection.end();
      };
      connection.onData = (chunk) => {
        if (hasResponse) return;
        frames.append(chunk);
        if (!frames.next()) return;
        hasResponse = true;
        this.#handleConnectResponse(frames.bytes.slice(frames.start, frames.end));
        if (hangs) finish();
      };
      const finish = () => {
        clearTimeout(deadline);
        resolve();
      };
      connection.onClose = finish;
      if (!hangs) return;
      this.#hanging.add(connection);
      if (!session) finish();
    });
  }

  #handleConnectResponse(payload: Uint8Array): void {
    const { timeOut, sessionId, passwd } = ConnectResponse.read(new Reader(payload));
    this.#session = timeOut > 0 && passwd !== null ? { id: sessionId, password: passwd } : NEW_SESSION;
  }
}
