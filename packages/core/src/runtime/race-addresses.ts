import type { LookupFunction, Socket } from "node:net";

/** How long an address has before the next one is tried too (RFC 8305, section 5). */
const ATTEMPT_DELAY_MS = 250;

/** Options for `net.connect` or `tls.connect`. They must override the caller's own. */
export interface AttemptOptions {
  readonly autoSelectFamilyAttemptTimeout?: number;
  readonly lookup?: LookupFunction;
}

export interface AddressRace<S extends Socket> {
  open(options: AttemptOptions): S;
  /** Called with the first socket whose TCP connection is established. The caller must handle its errors from then on. */
  onConnect(socket: S): void;
  /** Called when every socket has closed without connecting. `error` is null after an abort without a reason. */
  onFail(error: Error | null): void;
}

/**
 * Connects to a name that may have several addresses. Returns a function that aborts the attempt.
 *
 * Node.js closes the attempt to an address when it tries the next, so it cannot reach a distant server whose last address
 * does not work (nodejs/node#54359). This function opens another socket for each address that Node.js gives up. A longer
 * delay would instead slow down every connection to a name whose first address does not work.
 */
export function raceAddresses<S extends Socket>({ open, onConnect, onFail }: AddressRace<S>): (reason?: Error) => void {
  const pending = new Set<S>();
  let lastError: Error | null = null;
  let hasWinner = false;
  const abort = (reason?: Error): void => {
    lastError = reason ?? null;
    for (const socket of pending) socket.destroy();
  };
  const start = (options: AttemptOptions): S => {
    const socket = open(options);
    pending.add(socket);
    const onError = (error: Error): void => {
      lastError = error;
    };
    socket.on("error", onError);
    socket.once("close", () => {
      if (pending.delete(socket) && pending.size === 0 && !hasWinner) onFail(lastError);
    });
    socket.once("connect", () => {
      hasWinner = true;
      pending.delete(socket);
      abort();
      onConnect(socket.off("error", onError));
    });
    return socket;
  };
  const first = start({ autoSelectFamilyAttemptTimeout: ATTEMPT_DELAY_MS });
  first.on("connectionAttemptTimeout", (address: string, _port: number, family: number) => {
    // The timer of Node.js also fires for a socket that was destroyed.
    if (first.destroyed) return;
    start({
      lookup: (_host, { all }, callback) =>
        process.nextTick(() => (all ? callback(null, [{ address, family }]) : callback(null, address, family))),
    });
  });
  return abort;
}

/**
 * Like {@link raceAddresses}, as a promise.
 * @throws The error of the last socket, or an error with the code ETIMEDOUT
 */
export function connectSocket<S extends Socket>(open: AddressRace<S>["open"], timeoutMs: number): Promise<S> {
  let timer: NodeJS.Timeout | undefined;
  return new Promise<S>((onConnect, onFail) => {
    const abort = raceAddresses<S>({ open, onConnect, onFail });
    // After a pause of this process, timers run before socket events. A result that has arrived must win.
    timer = setTimeout(() => setImmediate(abort, connectTimeoutError(timeoutMs)), timeoutMs);
  }).finally(() => clearTimeout(timer));
}

export function connectTimeoutError(timeoutMs: number): Error {
  return Object.assign(new Error(`not connected after ${timeoutMs} ms`), { code: "ETIMEDOUT" });
}
