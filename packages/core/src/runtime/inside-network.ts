import type { Clock } from "./clock.ts";
import { MemoryNetwork } from "./memory-network.ts";
import type { Connection, ConnectOptions, Listener, ListenOptions, Network, Security } from "./network.ts";

/** The remote client on whose behalf a connection is opened. */
export interface Guest {
  readonly address: string;
  /** Undefined if the client did not use TLS. */
  readonly security: Security | undefined;
}

/** The address of the only listener. Every connection goes here, regardless of its target. */
const DOOR = { host: "127.0.0.1", port: 1 };

/**
 * Connects a gateway to a server in the same process. No socket can reach this network, so the server can trust the
 * client address and TLS identity that the gateway reports.
 */
export class InsideNetwork implements Network {
  readonly #memory: MemoryNetwork;
  /** The TLS details of connections that are not yet accepted, by their local port. */
  readonly #arriving = new Map<number, Security>();

  constructor(clock: Clock) {
    this.#memory = new MemoryNetwork({ clock });
  }

  listen(_options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    return this.#memory.host(DOOR.host).listen(DOOR, (connection) => {
      const security = this.#arriving.get(connection.remotePort);
      const details: Partial<Connection> = security === undefined ? { isInside: true } : { isInside: true, security };
      onConnection(Object.assign(connection, details));
    });
  }

  connect(options: ConnectOptions): Connection {
    return this.from({ address: DOOR.host, security: undefined }).connect(options);
  }

  /** Returns a network whose connections appear to come from the given caller. */
  from({ address, security }: Guest): Pick<Network, "connect"> {
    const connect = () => {
      const connection = this.#memory.host(address).connect(DOOR);
      if (security === undefined) return connection;
      this.#arriving.set(connection.localPort, security);
      this.#memory.clock.defer(() => this.#arriving.delete(connection.localPort));
      return connection;
    };
    return { connect };
  }
}
