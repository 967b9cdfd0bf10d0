import { MemoryDisk, MemoryNetwork, type Network, SeededRandom, silentLogger } from "@vivarium/core/runtime";
import { parseConfig } from "@vivarium/server/internal/config";
import type { RunningServer, ServerEnvironment } from "@vivarium/server/internal/service";
import { loadEnsembleModule, startServer } from "@vivarium/server/internal/startup";
import { CopyMeter } from "./copy-meter.ts";
import { CountedConnection } from "./counted-connection.ts";
import { CountedClock, countedDisk, noCounts } from "./counts.ts";
import { connectFrame } from "./requests.ts";
import { VirtualEventLoop } from "./virtual-event-loop.ts";

// Load this module up front: a dynamic import takes real time, which the virtual clock does not wait for.
await loadEnsembleModule();

const CLIENT_PORT = 2181;
const FIRST_REMOTE_PORT = 40_000;

/** The chunks sent in one event-loop turn, one per connection. */
export type Round = readonly Uint8Array[];

/** Modifies a server's environment. Tests use it to inject a performance regression. */
export type Regression = (baseEnvironment: Partial<ServerEnvironment>) => Partial<ServerEnvironment>;

export interface MeasuredClusterOptions {
  readonly servers: 1 | 3;
  readonly connections: number;
  readonly regression?: Regression | undefined;
}

/**
 * One or three real servers with their client connections, on a virtual event loop and an in-memory disk and network. A
 * run is deterministic: it depends only on the workload.
 *
 *   rounds ─► CountedConnection ─► server ─► CountedClock, countedDisk, CountedConnection   (all add to one Counts)
 *                                    └─► other servers, over a MemoryNetwork
 */
export class MeasuredCluster {
  readonly counts = noCounts();
  readonly copies = new CopyMeter();
  readonly loop = new VirtualEventLoop();
  readonly #network = new MemoryNetwork({ clock: this.loop });
  readonly #accept: ((client: CountedConnection) => void)[] = [];
  readonly #clients: CountedConnection[] = [];

  private constructor() {}

  /** Starts the servers, waits until they serve clients, and opens a session on each connection. */
  static async open({
    servers,
    connections,
    regression = (baseEnvironment) => baseEnvironment,
  }: MeasuredClusterOptions): Promise<MeasuredCluster> {
    const cluster = new MeasuredCluster();
    const starting = hosts(servers).map((host, index) => cluster.#start({ host, index, servers, regression }));
    const running = await cluster.loop.until(Promise.all(starting));
    await cluster.loop.run(() => running.every(isServing), { waits: true });
    for (let i = 0; i < connections; i++) cluster.#connect(i);
    await cluster.#waitForPackets(cluster.#clients.map(() => 1));
    return cluster;
  }

  #start(options: { host: string; index: number; servers: number; regression: Regression }): Promise<RunningServer> {
    const { host, index, servers, regression } = options;
    const { loop, counts } = this;
    const random = new SeededRandom(index + 1);
    const disk = countedDisk({ disk: new MemoryDisk({ clock: loop, random }), clock: loop, counts });
    const environment = regression({
      clock: new CountedClock(loop, counts),
      random,
      disk,
      network: this.#networkOf(host, index),
    });
    const { config } = parseConfig({
      file: "zoo.cfg",
      text: zooCfg(host, servers),
      myid: { file: "/data/myid", text: String(index + 1) },
    });
    return startServer({ config, logger: silentLogger, environment });
  }

  /**
   * Returns the network of one server. Clients connect through CountedConnection. Other servers connect through the
   * in-memory network, where only writes are counted.
   */
  #networkOf(host: string, index: number): Network {
    const network = this.#network.host(host);
    return {
      listen: async (options, onConnection) => {
        if (options.port !== CLIENT_PORT) {
          return network.listen(options, (connection) => onConnection(this.#counted(connection)));
        }
        this.#accept[index] = onConnection;
        return { host, port: CLIENT_PORT, close: async () => {} };
      },
      connect: (options) => this.#counted(network.connect(options)),
    };
  }

  #counted<C extends { write(bytes: Uint8Array): boolean }>(connection: C): C {
    const write = connection.write.bind(connection);
    connection.write = (bytes) => {
      this.counts.socketWrites++;
      this.counts.socketBytes += bytes.length;
      return this.copies.without(() => write(bytes));
    };
    return connection;
  }

  #connect(index: number): void {
    const accept = this.#accept[index % this.#accept.length];
    if (accept === undefined) throw new Error("no server is listening for clients");
    const client = new CountedConnection({ port: FIRST_REMOTE_PORT + index, clock: this.loop, counts: this.counts });
    this.#clients.push(client);
    accept(client);
    client.feed(connectFrame());
  }

  /** Number of replies and watch events received so far. */
  get packets(): number {
    return this.#clients.reduce((sum, client) => sum + client.packets, 0);
  }

  /**
   * Sends the rounds in order. The next round starts once each connection `i` has received `packets[i]` more packets.
   */
  async sendRounds(rounds: readonly Round[], packets: readonly number[]): Promise<void> {
    const expectedPackets = this.#clients.map((client) => client.packets);
    let next = 0;
    const done = (): boolean => {
      if (!this.#hasReceived(expectedPackets)) return false;
      const round = rounds[next++];
      if (round === undefined) return true;
      for (let i = 0; i < round.length; i++)
        expectedPackets[i] = (expectedPackets[i] as number) + (packets[i] as number);
      for (let i = 0; i < round.length; i++) this.#feed(i, round[i] as Uint8Array);
      return false;
    };
    this.counts.turns += await this.loop.run(done);
  }

  /** Runs event-loop turns without sending requests. */
  async idle(turns: number): Promise<void> {
    let left = turns;
    await this.loop.run(() => left-- === 0);
  }

  #feed(index: number, chunk: Uint8Array): void {
    if (chunk.length > 0) (this.#clients[index] as CountedConnection).feed(chunk);
  }

  async #waitForPackets(expectedPackets: readonly number[]): Promise<void> {
    await this.loop.run(() => this.#hasReceived(expectedPackets), { waits: true });
  }

  #hasReceived(expectedPackets: readonly number[]): boolean {
    for (let i = 0; i < expectedPackets.length; i++) {
      const client = this.#clients[i] as CountedConnection;
      if (client.problem !== null) throw new Error(`connection ${i}: ${client.problem}`);
      if (client.packets < (expectedPackets[i] as number)) return false;
    }
    return true;
  }
}

const hosts = (servers: number): string[] => Array.from({ length: servers }, (_, index) => `10.0.0.${index + 1}`);

/** Returns a zoo.cfg without snapshots or log preallocation, so that only request processing is measured. */
function zooCfg(host: string, servers: number): string {
  const ensemble = hosts(servers).map((other, index) => `server.${index + 1}=${other}:2888:3888`);
  return [
    "dataDir=/data",
    `clientPort=${CLIENT_PORT}`,
    `clientPortAddress=${host}`,
    "tickTime=2000",
    "initLimit=10",
    "syncLimit=5",
    "maxClientCnxns=0",
    "preAllocSize=0",
    "snapCount=1000000000",
    ...(servers > 1 ? ensemble : []),
  ].join("\n");
}

function isServing(running: RunningServer): boolean {
  try {
    return running.server !== undefined;
  } catch {
    return false;
  }
}
