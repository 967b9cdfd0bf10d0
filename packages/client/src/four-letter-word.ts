// biome-ignore-all lint/complexity/noArguments: surplus arguments must be rejected.

import { ErrorCode } from "@vivarium/core/protocol";
import {
  type Clock,
  type Network,
  NodeClock,
  NodeNetwork,
  NodeTlsNetwork,
  type TlsOptions,
} from "@vivarium/core/runtime";
import { listenForAbort } from "./abort-listeners.ts";
import { formatHost, type Host, parseHosts } from "./connect-string.ts";
import { copyValue } from "./copy-arguments.ts";
import { abortError, RequestTimeoutError } from "./errors.ts";
import { CLOCK, NETWORK, OBJECT, type OptionTypes, POSITIVE, SIGNAL, STRING } from "./known-options.ts";
import { argumentError, callError, signature, throwIfError } from "./signatures.ts";

/** Options for {@link fourLetterWord}. */
export interface FourLetterWordOptions {
  /** Timeout in milliseconds. Default: 5,000. */
  timeoutMs?: number;
  /** Rejects the call with a `RangeError` if the response is larger. Default: no limit. */
  maxResponseBytes?: number;
  /** Rejects the call with an `AbortError` when aborted. */
  signal?: AbortSignal | undefined;
  /** Connects with TLS. */
  tls?: TlsOptions | undefined;
  /**
   * A custom transport, for tests. Default: TCP.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   */
  network?: Pick<Network, "connect">;
  /**
   * The clock and timers, replaceable for tests. Default: the system clock.
   *
   * Experimental: it can change in a minor release; see docs/reference/versioning.md.
   * @experimental
   */
  clock?: Clock;
}

const OPTION_TYPES: OptionTypes<FourLetterWordOptions> = {
  timeoutMs: POSITIVE,
  maxResponseBytes: POSITIVE,
  signal: SIGNAL,
  tls: OBJECT,
  network: NETWORK,
  clock: CLOCK,
};
const SIGNATURE = signature('await fourLetterWord("zk1:2181", "srvr", { timeoutMs })', 3, OPTION_TYPES);

/**
 * Sends a four-letter word to a server's client port and returns the raw response. No session is needed. For a word
 * that is not in `4lw.commands.whitelist`, the response says so.
 * @param server "host:port". If it lists several servers, the first is used.
 * @param word A command such as "srvr", "ruok", "isro" or "mntr".
 * @throws Error if the server is unreachable, {@link RequestTimeoutError} or {@link AbortError}.
 * @example
 * console.log(await fourLetterWord("127.0.0.1:2181", "srvr"));
 */
export async function fourLetterWord(
  server: string,
  word: string,
  options: FourLetterWordOptions = {},
): Promise<string> {
  throwIfError(callError(SIGNATURE, arguments.length, options));
  throwIfError(argumentError(SIGNATURE, "the word", word, STRING));
  const {
    timeoutMs = 5000,
    maxResponseBytes = Number.POSITIVE_INFINITY,
    signal,
    tls,
    clock = new NodeClock(),
  } = options;
  const host = parseHosts(server)[0] as Host;
  if (signal?.aborted === true) throw abortError({ op: word }, signal.reason);
  const network = options.network ?? (tls === undefined ? new NodeNetwork() : new NodeTlsNetwork(copyValue(tls)));
  const connection = network.connect({ host: host.host, port: host.port });
  return await new Promise((resolve, reject) => {
    const chunks: Uint8Array[] = [];
    let sizeBytes = 0;
    const stopWaiting = (): void => {
      timer.cancel();
      signal?.removeEventListener("abort", onAbort);
    };
    const abandon = (error: Error): void => {
      stopWaiting();
      reject(error);
      chunks.length = 0;
      connection.destroy();
    };
    const onAbort = (): void => abandon(abortError({ op: word }, signal?.reason));
    const timer = clock.setTimer(timeoutMs, () => {
      const error = new RequestTimeoutError(ErrorCode.REQUESTTIMEOUT, { op: word });
      // Status tables show this message, so it omits the protocol's error name.
      error.message = `${formatHost(host)} did not respond to ${word} within ${timeoutMs} ms`;
      abandon(error);
    });
    listenForAbort(signal, onAbort);
    connection.onConnect = () => connection.write(Buffer.from(word));
    connection.onData = (chunk) => {
      sizeBytes += chunk.length;
      if (sizeBytes <= maxResponseBytes) chunks.push(chunk);
      else {
        const subject = `the response of ${formatHost(host)} to ${word}`;
        abandon(new RangeError(`${subject} exceeds the limit of ${maxResponseBytes} bytes`));
      }
    };
    connection.onClose = (error) => {
      stopWaiting();
      if (error === null || chunks.length > 0) resolve(Buffer.concat(chunks).toString("utf8"));
      else reject(new Error(`${formatHost(host)} is not reachable: ${error.message}`, { cause: error }));
    };
  });
}
