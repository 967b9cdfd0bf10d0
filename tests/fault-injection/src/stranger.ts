import net from "node:net";

const COMES_BACK_MS = 500;

/** A connection that sends nothing and reconnects whenever the server closes it. */
export class Stranger {
  readonly #port: number;
  #socket: net.Socket | null = null;
  #isGone = false;

  constructor(port: number) {
    this.#port = port;
    this.#connect();
  }

  #connect(): void {
    if (this.#isGone) return;
    this.#socket = net.connect({ port: this.#port, host: "127.0.0.1" });
    this.#socket.on("error", () => {});
    this.#socket.on("close", () => setTimeout(() => this.#connect(), COMES_BACK_MS));
  }

  leave(): void {
    this.#isGone = true;
    this.#socket?.destroy();
  }
}
