import { connect } from "node:net";

const TIMEOUT_MS = 10_000;

/**
 * A client connection that records frames in arrival order without decoding their bodies. A message is one of `{kind:
 * "connect", payload}`, `{kind: "event", payload}`, `{kind: "reply", xid, name, payload}`, `{kind: "stray", payload}`
 * (an unexpected reply), `{kind: "closed"}` and `{kind: "timeout"}` (a timeout).
 */
export class Connection {
  #socket;
  #buffered = Buffer.alloc(0);
  #messages = [];
  #pending = [];
  #wake = () => {};
  closed = false;

  constructor(port) {
    this.#socket = connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    this.#socket.setNoDelay(true);
    this.#socket.on("data", (chunk) => this.#receive(chunk));
    this.#socket.on("error", () => this.#close());
    this.#socket.on("end", () => this.#close());
    this.#socket.on("close", () => this.#close());
  }

  /**
   * Sends frames in a single write. `expected` has one entry per reply to wait for. A "connect" reply has no header.
   */
  send(payloads, expected) {
    this.#pending.push(...expected);
    const frames = payloads.flatMap((payload) => {
      const length = Buffer.alloc(4);
      length.writeInt32BE(payload.length);
      return [length, payload];
    });
    this.sendBytes(Buffer.concat(frames));
  }

  sendBytes(bytes) {
    if (!this.closed) this.#socket.write(bytes);
  }

  /** Resolves when all expected replies have arrived, the connection closes, or the wait times out. */
  answered() {
    return this.#wait(() => this.#pending.length === 0);
  }

  /** Waits briefly in case the server is about to close the connection. */
  waitForClose(timeoutMs = 300) {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeoutMs);
      this.#wake = () => {
        if (!this.closed) return;
        clearTimeout(timer);
        resolve(undefined);
      };
      this.#wake();
    });
  }

  /** Resolves when the server closes the connection or the wait times out. */
  ended(timeoutMs = TIMEOUT_MS) {
    return this.#wait(() => false, timeoutMs);
  }

  /**
   * Waits for a matching event without consuming it. Returns undefined if the connection closes or the wait times out.
   */
  async event(matches) {
    const find = () => this.#messages.find(({ kind, payload }) => kind === "event" && matches(payload))?.payload;
    await this.#wait(() => find() !== undefined);
    return find();
  }

  /** Half-closes the connection without closing the session, and waits for the server to close its side. */
  async drop() {
    this.#socket.end();
    await this.ended();
  }

  destroy() {
    this.#socket.destroy();
  }

  /** Returns the messages received since the last call. */
  take() {
    return this.#messages.splice(0);
  }

  #wait(isDone, timeoutMs = TIMEOUT_MS) {
    return new Promise((resolve) => {
      let timer;
      const checkDone = () => {
        if (!this.closed && !isDone()) return;
        clearTimeout(timer);
        this.#wake = () => {};
        resolve(undefined);
      };
      timer = setTimeout(() => {
        this.#messages.push({ kind: "timeout" });
        this.#pending = [];
        this.#wake = () => {};
        resolve(undefined);
      }, timeoutMs);
      this.#wake = checkDone;
      checkDone();
    });
  }

  #close() {
    if (this.closed) return;
    this.closed = true;
    this.#messages.push({ kind: "closed" });
    this.#socket.destroy();
    this.#wake();
  }

  #receive(chunk) {
    this.#buffered = this.#buffered.length === 0 ? chunk : Buffer.concat([this.#buffered, chunk]);
    let offset = 0;
    while (this.#buffered.length - offset >= 4) {
      const length = this.#buffered.readInt32BE(offset);
      if (this.#buffered.length - offset - 4 < length) break;
      this.#packet(this.#buffered.subarray(offset + 4, offset + 4 + length));
      offset += 4 + length;
    }
    this.#buffered = this.#buffered.subarray(offset);
    this.#wake();
  }

  #packet(payload) {
    if (this.#pending[0]?.name === "connect") {
      this.#pending.shift();
      this.#messages.push({ kind: "connect", payload });
      return;
    }
    const xid = payload.readInt32BE(0);
    if (xid === -1 && payload.length > 16) {
      this.#messages.push({ kind: "event", payload });
      return;
    }
    const at = this.#pending.findIndex((request) => request.xid === xid);
    if (at === -1) {
      this.#messages.push({ kind: "stray", payload });
      return;
    }
    const [{ name }] = this.#pending.splice(at, 1);
    this.#messages.push({ kind: "reply", xid, name, payload });
  }
}
