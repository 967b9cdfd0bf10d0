import { invariant, unreachable } from "../../base/index.ts";
import { acceptPriority } from "../accept-priority.ts";
import type { Handshake } from "../handshake.ts";
import type { Connection, Listener } from "../network.ts";
import { NodeNetwork } from "../node-network.ts";
import { type Batch, BatchChannel } from "./batch-channel.ts";
import {
  type Call,
  fieldsOf,
  type IoThreadData,
  MAX_PENDING_BATCHES,
  type ToIoThread,
  type ToMainThread,
} from "./messages.ts";
import { SocketRelay } from "./socket-relay.ts";

/** Connection IDs wrap around here, which keeps them small integers. */
const MAX_CONNECTION_ID = 2 ** 30 - 1;
/** A long turn posts its input in parts of this size, so that the main thread works while this thread still reads. */
const MAX_BATCH_RECORDS = 128;

/** What the entry module of an I/O thread receives. */
export interface IoThreadContext {
  /** The number of this thread, starting at 0. */
  readonly index: number;
  /** A clone of the `data` option of `ThreadedNetwork.start`. */
  readonly data: unknown;
  /** Passes a clone of `message` to the `onMessage` option of `ThreadedNetwork.start`. */
  post(message: unknown): void;
}

/** What the entry module of an I/O thread provides. */
export interface IoThreadServices {
  /** The handshakes that `threadHandshake` can name. */
  readonly handshakes?: Readonly<Record<string, Handshake>>;
  /** Answers `ThreadedNetwork.request`. It may return a promise. */
  onRequest?(message: unknown): unknown;
}

type SetUp = (thread: IoThreadContext) => IoThreadServices | Promise<IoThreadServices>;

/**
 * Makes the current worker thread an I/O thread of a `ThreadedNetwork`. The thread's entry module calls it once.
 *
 * @param setUp runs before the thread listens; if it fails, `ThreadedNetwork.start` rejects with its error
 * @example
 * runIoThread(async ({ data }) => ({ handshakes: { tls: await openTlsHandshake(data) } }));
 */
export function runIoThread(setUp: SetUp): void {
  const { parentPort, workerData } = process.getBuiltinModule("node:worker_threads");
  invariant(parentPort !== null, "runIoThread must be called in a worker thread");
  const { index, data, pendingBatches } = workerData as IoThreadData;
  const post = (batch: Batch<ToMainThread>): void => {
    // Blocking leaves further input and connections in the kernel, as a stalled single-threaded server would.
    Atomics.wait(pendingBatches, 0, MAX_PENDING_BATCHES);
    Atomics.add(pendingBatches, 0, 1);
    parentPort.postMessage(batch, [batch.buffer]);
  };
  const loop = new IoThreadLoop({ index, data, setUp, post });
  // Writing is most of a turn's work. Deferring it lets a busy thread accept a burst of connections quickly.
  parentPort.on("message", (batch: Batch<ToIoThread>) => acceptPriority.defer(() => loop.channel.receive(batch)));
}

interface IoThreadLoopOptions extends Pick<IoThreadContext, "index" | "data"> {
  readonly setUp: SetUp;
  post(batch: Batch<ToMainThread>): void;
}

/** Owns the listeners and sockets of one I/O thread, and carries out the main thread's instructions. */
class IoThreadLoop {
  readonly channel: BatchChannel<ToMainThread, ToIoThread>;
  readonly #options: IoThreadLoopOptions;
  readonly #network = new NodeNetwork();
  readonly #listeners = new Map<number, Listener>();
  /** The open connections. Records for other IDs crossed the `closed` message and are ignored. */
  readonly #relays = new Map<number, SocketRelay>();
  #services: IoThreadServices = {};
  #lastId = 0;
  #onLastClosed: (() => void) | null = null;

  constructor(options: IoThreadLoopOptions) {
    this.#options = options;
    this.channel = new BatchChannel({
      post: options.post,
      maxRecords: MAX_BATCH_RECORDS,
      // Each socket is read in a callback of its own, so a batch ends with the event-loop turn.
      defer: (flush) => setImmediate(flush),
      onData: (id, bytes) => this.#relays.get(id)?.write(bytes),
      onConfirmation: (id, sizeBytes) => this.#relays.get(id)?.receiveConfirmation(sizeBytes),
      onMessage: (message) => this.#onMessage(message),
    });
  }

  #onMessage(message: ToIoThread): void {
    switch (message.type) {
      case "call":
        return this.#answer(message.callId, message.call);
      case "start":
        return this.#start(message.id, message.handshake, message.awaitsSlot);
      case "slot":
        return this.#relays.get(message.id)?.grantSlot?.();
      case "end":
        return this.#relays.get(message.id)?.end();
      case "destroy":
        return this.#relays.get(message.id)?.destroy();
      default:
        unreachable(`unknown message to an I/O thread: ${message satisfies never}`);
    }
  }

  #answer(callId: number, call: Call): void {
    this.#perform(call).then(
      (result) => this.channel.sendMessage({ type: "result", callId, result }),
      (error) => this.channel.sendMessage({ type: "failure", callId, error: fieldsOf(error) }),
    );
  }

  async #perform(call: Call): Promise<unknown> {
    switch (call.name) {
      case "setUp":
        return this.#setUp();
      case "listen":
        return this.#listen(call);
      case "closeListener":
        return this.#closeListener(call.listenerId);
      case "poll":
        // This turn may have polled the sockets before the call was made, so wait for the end of the next turn.
        return new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
      case "request":
        return this.#services.onRequest?.(call.message);
      case "stop":
        return this.#stop(call.flushTimeoutMs);
      default:
        unreachable(`unknown call to an I/O thread: ${call satisfies never}`);
    }
  }

  async #setUp(): Promise<void> {
    const { index, data, setUp } = this.#options;
    const post = (message: unknown): void => this.channel.sendMessage({ type: "posted", message });
    this.#services = await setUp({ index, data, post });
  }

  async #listen({ listenerId, options }: Call & { name: "listen" }): Promise<Pick<Listener, "host" | "port">> {
    const onError = (error: Error): void =>
      this.channel.sendMessage({ type: "acceptFailed", listenerId, error: fieldsOf(error) });
    const listener = await this.#network.listen({ ...options, zeroCopyReads: true, onError }, (connection) =>
      this.#accept(listenerId, connection),
    );
    this.#listeners.set(listenerId, listener);
    return { host: listener.host, port: listener.port };
  }

  async #closeListener(listenerId: number): Promise<void> {
    const listener = this.#listeners.get(listenerId);
    this.#listeners.delete(listenerId);
    await listener?.close();
  }

  #accept(listenerId: number, connection: Connection): void {
    do this.#lastId = (this.#lastId % MAX_CONNECTION_ID) + 1;
    while (this.#relays.has(this.#lastId));
    const id = this.#lastId;
    const onGone = (): void => {
      this.#relays.delete(id);
      if (this.#relays.size === 0) this.#onLastClosed?.();
    };
    this.#relays.set(id, new SocketRelay({ id, connection, channel: this.channel, onGone }));
    const { remoteAddress, remotePort, localAddress, localPort } = connection;
    const addresses = { remoteAddress, remotePort, localAddress, localPort };
    this.channel.sendMessage({ type: "accepted", listenerId, id, addresses });
  }

  #start(id: number, handshakeName: string | null, awaitsSlot: boolean): void {
    const handshake = handshakeName === null ? null : this.#services.handshakes?.[handshakeName];
    invariant(handshake !== undefined, "the entry module of the I/O thread does not provide the requested handshake");
    this.#relays.get(id)?.start(handshake, awaitsSlot);
  }

  /** Resolves when the ended connections have sent their output and closed, or at the timeout. */
  async #stop(flushTimeoutMs: number): Promise<void> {
    for (const listenerId of [...this.#listeners.keys()]) await this.#closeListener(listenerId);
    for (const relay of this.#relays.values()) if (!relay.isEnded) relay.destroy();
    if (this.#relays.size === 0) return;
    await new Promise<void>((resolve) => {
      this.#onLastClosed = resolve;
      setTimeout(resolve, flushTimeoutMs);
    });
  }
}
