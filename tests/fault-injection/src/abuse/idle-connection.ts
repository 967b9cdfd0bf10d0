import net from "node:net";

const RECONNECT_MS = 500;

/** A connection that sends nothing and reconnects whenever the server closes it. */
export class IdleConnection {
  readonly #port: number;
  #socket: net.Socket | null = null;
  #isClosed = false;

  constructor(port: number) {
    this.#port = port;
    this.#connect();
  }

  #connect(): void {
    if (this.#isClosed) return;
    this.#socket = net.connect({ port: this.#port, host: "127.0.0.1" });
    this.#socket.on("error", () => {});
    this.#socket.on("close", () => setTimeout(() => this.#connect(), RECONNECT_MS));
  }

  close(): void {
    this.#isClosed = true;
    this.#socket?.destroy();
  }
}
