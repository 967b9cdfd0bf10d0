import type { Clock } from "./clock.ts";
import { MemoryNetwork } from "./memory-network.ts";
import type { Connection, ConnectOptions, Listener, ListenOptions, Network, Security } from "./network.ts";

/** The remote client on whose behalf a connection is opened. */
export interface CallerOrigin {
  readonly address: string;
  /** Undefined if the client did not use TLS. */
  readonly security: Security | undefined;
}

/** The address of the only listener. Every connection goes here, regardless of its target. */
const LISTENER_ADDRESS = { host: "127.0.0.1", port: 1 };

/**
 * Connects a gateway to a server in the same process. No socket can reach this network, so the server can trust the
 * client address and TLS identity that the gateway reports.
 */
export class InProcessNetwork implements Network {
  readonly #memory: MemoryNetwork;
  /** The TLS details of connections that are not yet accepted, by their local port. */
  readonly #pendingSecurity = new Map<number, Security>();

  constructor(clock: Clock) {
    this.#memory = new MemoryNetwork({ clock });
  }

  listen(_options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    return this.#memory.host(LISTENER_ADDRESS.host).listen(LISTENER_ADDRESS, (connection) => {
      const security = this.#pendingSecurity.get(connection.remotePort);
      const details: Partial<Connection> =
        security === undefined ? { isInProcess: true } : { isInProcess: true, security };
      onConnection(Object.assign(connection, details));
    });
  }

  connect(options: ConnectOptions): Connection {
    return this.from({ address: LISTENER_ADDRESS.host, security: undefined }).connect(options);
  }

  /** Returns a network whose connections appear to come from the given caller. */
  from({ address, security }: CallerOrigin): Pick<Network, "connect"> {
    const connect = () => {
      const connection = this.#memory.host(address).connect(LISTENER_ADDRESS);
      if (security === undefined) return connection;
      this.#pendingSecurity.set(connection.localPort, security);
      this.#memory.clock.defer(() => this.#pendingSecurity.delete(connection.localPort));
      return connection;
    };
    return { connect };
  }
}
