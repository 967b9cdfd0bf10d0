import net from "node:net";

interface ProxiedConnection {
  client: net.Socket;
  upstream: net.Socket;
}

/** A TCP proxy that drops connections, refuses new ones or discards responses on demand. */
export class FaultProxy {
  readonly connectString: string;
  readonly #server: net.Server;
  readonly #pairs: Set<ProxiedConnection>;
  /** If false, new connections are closed immediately. */
  accepts = true;
  /** If true, data from the server is discarded. */
  mutesServer = false;

  private constructor(server: net.Server, pairs: Set<ProxiedConnection>) {
    this.#server = server;
    this.#pairs = pairs;
    this.connectString = `127.0.0.1:${(server.address() as net.AddressInfo).port}`;
  }

  /**
   * Starts a proxy on a free local port.
   * @param server The "host:port" to forward connections to.
   */
  static async start(server: string): Promise<FaultProxy> {
    const [host, port] = server.split(":") as [string, string];
    const pairs = new Set<ProxiedConnection>();
    let proxy: FaultProxy | undefined;
    const listener = net.createServer({ noDelay: true }, (client) => {
      client.on("error", () => undefined);
      if (proxy?.accepts === false) {
        client.destroy();
        return;
      }
      const upstream = net.connect({ host, port: Number(port), noDelay: true });
      const pair: ProxiedConnection = { client, upstream };
      pairs.add(pair);
      upstream.on("error", () => client.destroy());
      client.on("data", (chunk) => upstream.write(chunk));
      upstream.on("data", (chunk) => {
        if (proxy?.mutesServer !== true) client.write(chunk);
      });
      client.on("close", () => upstream.destroy());
      upstream.on("close", () => {
        pairs.delete(pair);
        client.destroy();
      });
    });
    await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
    proxy = new FaultProxy(listener, pairs);
    return proxy;
  }

  /** Drops all connections. */
  cut(): void {
    for (const { client } of this.#pairs) client.destroy();
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.cut();
    await closed;
  }
}
