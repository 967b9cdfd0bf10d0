import type { Connection } from "@vivarium/core/runtime";

const noop = (): void => {};

/**
 * A connection without a peer, for tests of code that uses one socket. The test calls its callbacks, and sets or
 * overrides the members that it needs. By default it accepts and discards all output. Use `MemoryNetwork` for a
 * connection with two ends.
 *
 * @example
 * const socket = new FakeConnection({ write: (bytes) => written.push(bytes) > 0 });
 */
export class FakeConnection implements Connection {
  remoteAddress = "10.0.0.9";
  remotePort = 40_000;
  localAddress = "10.0.0.1";
  localPort = 2181;
  bufferedBytes = 0;
  isPaused = false;
  onConnect: () => void = noop;
  onData: (chunk: Uint8Array) => void = noop;
  onDrain: () => void = noop;
  onEnd: () => void = noop;
  onClose: (error: Error | null) => void = noop;

  constructor(overrides: Partial<Connection> = {}) {
    Object.assign(this, overrides);
  }

  write(_bytes: Uint8Array): boolean {
    return true;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }

  /** @throws Error always, so that a test notices an unexpected close. A test that expects one overrides this. */
  end(): void {
    throw new Error("the fake connection was closed unexpectedly");
  }

  destroy(): void {
    this.end();
  }
}
