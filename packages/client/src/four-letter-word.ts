import { type Network, NodeNetwork, NodeTlsNetwork, type TlsOptions } from "@vivarium/core/runtime";
import { formatHost, parseHosts } from "./connect-string.ts";

/** Options for {@link fourLetterWord}. */
export interface FourLetterWordOptions {
  /** Timeout in milliseconds. Default: 5,000. */
  timeoutMs?: number;
  /** Connects with TLS. */
  tls?: TlsOptions | undefined;
  /** A custom transport, for tests. Default: TCP. */
  network?: Pick<Network, "connect">;
}

/**
 * Sends a four-letter word to a server's client port and returns the raw response. No session is needed. For a word
 * that is not in `4lw.commands.whitelist`, the response says so.
 * @param server "host:port". If it lists several servers, the first is used.
 * @param word A command such as "srvr", "ruok", "isro" or "mntr".
 * @throws Error if the server is unreachable or does not respond in time.
 * @example
 * console.log(await fourLetterWord("127.0.0.1:2181", "srvr"));
 */
export function fourLetterWord(server: string, word: string, options: FourLetterWordOptions = {}): Promise<string> {
  const { timeoutMs = 5000, tls } = options;
  const network = options.network ?? (tls === undefined ? new NodeNetwork() : new NodeTlsNetwork(tls));
  const [host] = parseHosts(server);
  if (host === undefined) return Promise.reject(new TypeError(`"${server}" names no server`));
  const connection = network.connect({ host: host.host, port: host.port, timeoutMs });
  return new Promise((resolve, reject) => {
    const chunks: Uint8Array[] = [];
    const timer = setTimeout(() => {
      reject(new Error(`${formatHost(host)} did not respond to ${word} within ${timeoutMs} ms`));
      connection.destroy();
    }, timeoutMs);
    connection.onConnect = () => connection.write(Buffer.from(word));
    connection.onData = (chunk) => chunks.push(chunk);
    connection.onClose = (error) => {
      clearTimeout(timer);
      if (error === null || chunks.length > 0) resolve(Buffer.concat(chunks).toString("utf8"));
      else reject(new Error(`cannot send ${word} to ${formatHost(host)}: ${error.message}`, { cause: error }));
    };
  });
}
