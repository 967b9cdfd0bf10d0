/**
 * A way to a server from within its own process, for a gateway that has met the client itself. No socket leads here, so the
 * server can take the gateway's word for who that is.
 */
import type { Clock } from "./clock.ts";
import { MemoryNetwork } from "./memory-network.ts";
import type { Connection, ConnectOptions, Listener, ListenOptions, Network, Security } from "./network.ts";

/** For whom a connection is made. */
export interface Guest {
  readonly address: string;
  /** Undefined: it has come without TLS. */
  readonly security: Security | undefined;
}

/** There is one listener, and all connections lead to it, whatever they dial. */
const DOOR = { host: "127.0.0.1", port: 1 };

export class InsideNetwork implements Network {
  readonly #memory: MemoryNetwork;
  /** By the ports that they dial from, until they have arrived. */
  readonly #arriving = new Map<number, Security>();

  constructor(clock: Clock) {
    this.#memory = new MemoryNetwork({ clock });
  }

  listen(_options: ListenOptions, onConnection: (connection: Connection) => void): Promise<Listener> {
    return this.#memory.host(DOOR.host).listen(DOOR, (connection) => {
      const security = this.#arriving.get(connection.remotePort);
      onConnection(Object.assign(connection, { isInside: true }, security && { security }));
    });
  }

  connect(options: ConnectOptions): Connection {
    return this.from({ address: DOOR.host, security: undefined }).connect(options);
  }

  /** The network for a client that acts for this guest. */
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
