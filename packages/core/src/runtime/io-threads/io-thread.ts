import type { Worker } from "node:worker_threads";
import { errorMessage, invariant, unreachable } from "../../base/index.ts";
import type { Connection, Listener, ListenOptions } from "../network.ts";
import { type Batch, BatchChannel } from "./batch-channel.ts";
import {
  type Call,
  errorFrom,
  type IoThreadData,
  MAX_PENDING_BATCHES,
  type ToIoThread,
  type ToMainThread,
} from "./messages.ts";
import { ProxyConnection } from "./proxy-connection.ts";

/**
 * The hang timeout is counted in this many timer ticks. A stall of the main thread or the whole process delays one tick,
 * so it is not mistaken for a hung I/O thread.
 */
const HANG_TICKS = 10;

export interface IoThreadOptions {
  readonly index: number;
  readonly entry: URL;
  readonly data: unknown;
  readonly hangTimeoutMs: number;
  /** Called once if the thread crashes, exits or hangs, before its connections are closed. */
  onFailure(error: Error): void;
  onHandshakeException(peer: string, error: Error): void;
  onMessage(message: unknown): void;
}

interface PendingCall {
  resolve(result: unknown): void;
  reject(error: Error): void;
}

interface Acceptor {
  readonly options: ListenOptions;
  onConnection(connection: Connection): void;
}

/** The main thread's handle on one I/O thread. It owns the worker and the proxies of the worker's connections. */
export class IoThread {
  readonly #options: IoThreadOptions;
  readonly #worker: Worker;
  readonly #channel: BatchChannel<ToIoThread, ToMainThread>;
  readonly #pendingBatches = new Int32Array(new SharedArrayBuffer(4));
  readonly #calls = new Map<number, PendingCall>();
  readonly #acceptors = new Map<number, Acceptor>();
  readonly #connections = new Map<number, ProxyConnection>();
  readonly #watchdog: NodeJS.Timeout;
  #silentTicks = 0;
  #nextId = 1;
  /** Why the thread is gone; null while it runs. */
  #endReason: Error | null = null;

  constructor(options: IoThreadOptions) {
    const { index, entry, data, hangTimeoutMs } = options;
    this.#options = options;
    // Loaded on demand, because most processes start no threads.
    const { Worker } = process.getBuiltinModule("node:worker_threads");
    const workerData: IoThreadData = { index, data, pendingBatches: this.#pendingBatches };
    // A worker inherits the options of Node.js, but with `--input-type` it refuses to load a file.
    const inheritsOptions = !process.execArgv.some((option) => option.startsWith("--input-type"));
    this.#worker = new Worker(entry, { workerData, name: `io-${index}`, ...(inheritsOptions ? {} : { execArgv: [] }) });
    this.#channel = new BatchChannel({
      post: (batch) => this.#worker.postMessage(batch, [batch.buffer]),
      // The owner writes to all connections in one callback, so the batch is complete when that returns.
      defer: (flush) => process.nextTick(flush),
      onData: (id, bytes) => this.#connections.get(id)?.receiveData(bytes),
      onConfirmation: (id, sizeBytes) => this.#connections.get(id)?.receiveConfirmation(sizeBytes),
      onMessage: (message) => this.#onMessage(message),
    });
    this.#worker.on("message", (batch: Batch<ToMainThread>) => this.#receive(batch));
    this.#worker.on("messageerror", (error) => this.#fail(`sent an unreadable message: ${error.message}`, error));
    this.#worker.on("error", (error) => this.#fail(`crashed: ${errorMessage(error)}`, error));
    this.#worker.on("exit", (code) => this.#fail(`exited unexpectedly with code ${code}`));
    this.#watchdog = setInterval(() => this.#checkForHang(), hangTimeoutMs / HANG_TICKS).unref();
  }

  /** Runs an operation in the thread. Rejects with its error, or if the thread is gone. */
  call(call: Call): Promise<unknown> {
    if (this.#endReason !== null) return Promise.reject(this.#endReason);
    return new Promise((resolve, reject) => {
      const callId = this.#nextId++;
      this.#calls.set(callId, { resolve, reject });
      this.#channel.sendMessage({ type: "call", callId, call });
      this.#updateRef();
    });
  }

  async listen(options: ListenOptions, onConnection: Acceptor["onConnection"]): Promise<Listener> {
    const listenerId = this.#nextId++;
    const { onError: _, ...cloneable } = options;
    const forget = (): void => {
      this.#acceptors.delete(listenerId);
      this.#updateRef();
    };
    const close = async (): Promise<void> => {
      // A thread that is gone has no listeners left to close.
      await this.call({ name: "closeListener", listenerId }).catch(() => {});
      forget();
    };
    this.#acceptors.set(listenerId, { options, onConnection });
    try {
      const address = await this.call({ name: "listen", listenerId, options: cloneable });
      return { ...(address as Pick<Listener, "host" | "port">), close };
    } catch (error) {
      forget();
      throw error;
    }
  }

  /** Lets ended connections send their output, and then terminates the thread. */
  async stop(flushTimeoutMs: number): Promise<void> {
    // The call rejects only if the thread fails, which `onFailure` reports.
    await this.call({ name: "stop", flushTimeoutMs }).catch(() => {});
    const reason = new Error(`I/O thread ${this.#options.index} has been stopped`);
    this.#endReason ??= reason;
    await this.#terminate(reason);
  }

  #receive(batch: Batch<ToMainThread>): void {
    if (this.#endReason !== null) return;
    this.#channel.receive(batch);
    if (Atomics.sub(this.#pendingBatches, 0, 1) === MAX_PENDING_BATCHES) Atomics.notify(this.#pendingBatches, 0);
    this.#silentTicks = 0;
  }

  #onMessage(message: ToMainThread): void {
    switch (message.type) {
      case "result":
        return this.#takeCall(message.callId).resolve(message.result);
      case "failure":
        return this.#takeCall(message.callId).reject(errorFrom(message.error));
      case "accepted":
        return this.#accept(message);
      case "acceptFailed":
        return this.#acceptors.get(message.listenerId)?.options.onError?.(errorFrom(message.error));
      case "ready":
        return this.#connections.get(message.id)?.receiveReady(message.security);
      case "handshakeState":
        return this.#connections.get(message.id)?.onHandshakeState?.(message.state);
      case "handshakeException":
        return this.#options.onHandshakeException(message.peer, errorFrom(message.error));
      case "blocked":
        return this.#connections.get(message.id)?.receiveBlocked(message.sentBytes);
      case "ended":
        return this.#connections.get(message.id)?.receiveEnd();
      case "closed":
        return this.#connections.get(message.id)?.receiveClose(message.error && errorFrom(message.error));
      case "posted":
        return this.#options.onMessage(message.message);
      default:
        unreachable(`unknown message from an I/O thread: ${message satisfies never}`);
    }
  }

  #takeCall(callId: number): PendingCall {
    const call = this.#calls.get(callId);
    invariant(call !== undefined, "an I/O thread answered a call that is not pending");
    this.#calls.delete(callId);
    this.#updateRef();
    return call;
  }

  #accept({ listenerId, id, addresses }: ToMainThread & { type: "accepted" }): void {
    const acceptor = this.#acceptors.get(listenerId);
    invariant(acceptor !== undefined, "an I/O thread accepted a connection on a closed listener");
    const onGone = (): void => {
      this.#connections.delete(id);
      this.#updateRef();
    };
    const { zeroCopyReads = false } = acceptor.options;
    const connection = new ProxyConnection({ id, addresses, zeroCopyReads, channel: this.#channel, onGone });
    this.#connections.set(id, connection);
    acceptor.onConnection(connection);
    connection.startUnlessStarted();
  }

  /** The worker keeps the process alive exactly when its listeners and sockets would do so in the main thread. */
  #updateRef(): void {
    if (this.#endReason !== null) return;
    if (this.#calls.size + this.#acceptors.size + this.#connections.size > 0) this.#worker.ref();
    else this.#worker.unref();
  }

  #checkForHang(): void {
    this.#silentTicks = this.#calls.size === 0 ? 0 : this.#silentTicks + 1;
    if (this.#silentTicks > HANG_TICKS) this.#fail(`has not responded for ${this.#options.hangTimeoutMs} ms`);
  }

  #fail(problem: string, cause?: unknown): void {
    if (this.#endReason !== null) return;
    const error = new Error(`I/O thread ${this.#options.index} ${problem}`, { cause });
    this.#endReason = error;
    this.#options.onFailure(error);
    void this.#terminate(error);
  }

  async #terminate(reason: Error): Promise<void> {
    clearInterval(this.#watchdog);
    this.#worker.ref();
    const terminated = this.#worker.terminate();
    for (const call of this.#calls.values()) call.reject(reason);
    this.#calls.clear();
    for (const connection of [...this.#connections.values()]) connection.close(reason);
    await terminated;
  }
}
