import { writeFileSync } from "node:fs";
import { Socket } from "node:net";
import type { Writable } from "node:stream";
import { setImmediate } from "node:timers/promises";

/**
 * Tracks whether an output stream has delivered everything. `process.stdout` and `process.stderr` do not tell: they
 * are writable again right after an error.
 */
export class OutputMonitor {
  readonly #stream: Writable;
  #error: NodeJS.ErrnoException | undefined;
  /** Shared by all writes that wait, so that they need only one set of listeners. */
  #drained: Promise<void> | undefined;

  constructor(stream: Writable) {
    this.#stream = stream;
    stream.on("error", (error) => {
      this.#error ??= error;
    });
  }

  /** False once a write has failed, or the reader has closed the pipe. */
  get isOpen(): boolean {
    return this.#error === undefined && this.#stream.writable;
  }

  /** The error that lost output. A reader that closes the pipe, as `| head` does, is not a failure. */
  get failure(): Error | undefined {
    const error: NodeJS.ErrnoException | undefined = this.#error ?? this.#stream.errored ?? undefined;
    return error?.code === "EPIPE" ? undefined : error;
  }

  /** Writes unless the stream has closed. Resolves when it can accept more data, or has closed. */
  async write(content: string | Uint8Array): Promise<void> {
    const stream = this.#stream;
    if (!this.isOpen || stream.write(content)) return;
    this.#drained ??= new Promise<void>((resolve) => {
      const events = ["drain", "close", "error"];
      const settle = (): void => {
        for (const event of events) stream.off(event, settle);
        this.#drained = undefined;
        resolve();
      };
      for (const event of events) stream.on(event, settle);
    });
    await this.#drained;
  }

  /** Waits until every write has completed or failed. There is no deadline, because the reader may be a pager. */
  async flush(): Promise<void> {
    if (this.isOpen && this.#stream.writableLength > 0) {
      await new Promise((resolve) => this.#stream.write("", resolve));
    }
    // A stream emits its error after the callback of the write.
    await setImmediate();
  }
}

/**
 * Makes a standard stream that is redirected to a file continue after a short write. Node.js ignores the number of
 * bytes written, so the write that fills the disk would lose its end without an error.
 */
export function completeShortWrites(stream: Writable & { readonly fd: number }): void {
  // Pipes and terminals are sockets, which handle short writes.
  if (stream instanceof Socket) return;
  stream._write = (chunk: Buffer, _, done) => {
    try {
      writeFileSync(stream.fd, chunk);
    } catch (error) {
      done(error as Error);
      return;
    }
    done();
  };
}
