import type { Connection, ConnectOptions, Listener, ListenOptions, Network } from "@vivarium/core/runtime";

/**
 * The network of one server process. `end` simulates a kill: it closes all listeners and connections without calling
 * the server's callbacks.
 */
export class KillableNetwork implements Network {
  readonly #network: Network;
  readonly #resolve: (host: string, port: number) => string;
  readonly #listeners = new Set<Listener>();
  /** Weak, because the callbacks of a closed connection would keep a past term in memory. */
  readonly #connections = new Set<WeakRef<Connection>>();
  #isKilled = false;

  /** @param resolve returns the IP address of a host name, and any other host unchanged */
  constructor(network: Network, resolve = (host: string, _port: number) => host) {
    this.#resolve = resolve;
    this.#network = network;
  }

  async listen(options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    const listener = await this.#network.listen(options, (connection) => {
      this.#connections.add(new WeakRef(connection));
      onConnection(connection);
    });
    this.#listeners.add(listener);
    return listener;
  }

  connect(options: ConnectOptions): Connection {
    const connection = this.#network.connect({ ...options, host: this.#resolve(options.host, options.port) });
    if (this.#isKilled) connection.destroy();
    this.#connections.add(new WeakRef(connection));
    return connection;
  }

  async end(): Promise<void> {
    this.#isKilled = true;
    for (const reference of this.#connections) {
      const connection = reference.deref();
      if (connection === undefined) continue;
      connection.onConnect = connection.onData = connection.onDrain = connection.onEnd = connection.onClose = () => {};
      connection.destroy();
    }
    for (const listener of this.#listeners) await listener.close();
  }
}
