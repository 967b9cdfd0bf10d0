import assert from "node:assert/strict";
import { NodeExistsError, type ZooKeeper } from "@vivarium/client";
import { errorStack } from "@vivarium/core/base";
import { type QuorumPacket, zxidHex } from "@vivarium/core/protocol";
import { SeededRandom } from "@vivarium/core/runtime";
import { RawClient } from "@vivarium/test-support";
import { checkTree } from "../checkers/check-tree.ts";
import { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, clientAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import { Simulation, type StreamName } from "../environment/simulation.ts";
import { Timeline } from "../environment/timeline.ts";
import { ClusterClient } from "./cluster-client.ts";
import { ClusterDisks } from "./cluster-disks.ts";
import { PacketGate } from "./packet-gate.ts";
import { createServers, type SimulatedClusterOptions } from "./topology.ts";

/** The time for an acknowledged write to reach all servers. */
const PROPAGATION_MS = 5;
/** The default time limit for waits. It is longer than the maximum interval between election notifications. */
const DEFAULT_TIMEOUT_MS = 130_000;

/**
 * A cluster that scenarios control step by step: real servers and clients on simulated machines, with the simulator's
 * checkers. A power failure loses all unsynced data.
 *
 * A scenario calls `open`, then steps such as `kill`, `write` and `partition`, and ends with `assertConverges`. After a
 * violation, every method that waits throws it.
 */
export class SimulatedCluster {
  readonly sim = new LossySimulation(1, debugPrint);
  readonly #timeline = new Timeline(this.sim);
  readonly committedHistory = new CommittedHistory((newViolation) => this.#timeline.report(newViolation));
  readonly servers: readonly ServerNode[];
  readonly disks = new ClusterDisks(this);
  readonly #gate = new PacketGate(this.sim.network);
  readonly #partitions: [Machine, Machine][] = [];
  /** The client for each server, valid until that server restarts. */
  readonly #clients = new Map<ServerNode, { client: ClusterClient; startCount: number }>();
  /** The acknowledged writes: data by path. */
  readonly #acknowledged = new Map<string, string>();
  #clientCount = 0;

  /** Creates the cluster with all servers down. */
  constructor(options: SimulatedClusterOptions = {}) {
    this.sim.loop.onError = (error) => this.#timeline.report(violation("programs do not throw", textOf(error)));
    this.servers = createServers(this.sim, this.committedHistory, options);
  }

  /** Creates a cluster and waits until all servers are serving. */
  static async open(options: SimulatedClusterOptions = {}): Promise<SimulatedCluster> {
    const cluster = new SimulatedCluster(options);
    cluster.start(...cluster.servers);
    await cluster.waitUntilServing();
    return cluster;
  }

  // --- Servers

  /** The first three servers. The last is the initial leader, because the highest id wins a tie. */
  get firstThree(): [ServerNode, ServerNode, ServerNode] {
    return this.servers.slice(0, 3) as [ServerNode, ServerNode, ServerNode];
  }

  /** The current leader. */
  get leader(): ServerNode {
    const leader = this.servers.find(({ role }) => role === "leader");
    assert.ok(leader !== undefined, "there is no leader");
    return leader;
  }

  get followers(): ServerNode[] {
    return this.servers.filter(({ role }) => role === "follower");
  }

  // --- Time

  advance(ms: number): Promise<void> {
    return this.#timeline.advance(ms);
  }

  async until(what: string, condition: () => boolean, timeoutMs = DEFAULT_TIMEOUT_MS): Promise<void> {
    await this.#timeline.advance(timeoutMs, condition);
    assert.ok(condition(), `${what}: not within ${timeoutMs} ms`);
  }

  /** Advances time until the promise settles, and returns its result. */
  async waitFor<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const onSettled = (): void => {
      isSettled = true;
    };
    promise.then(onSettled, onSettled);
    await this.until("a reply", () => isSettled);
    return promise;
  }

  /** Waits until there is a leader and these servers are serving. Default: all servers that are not down. */
  waitUntilServing(...servers: readonly ServerNode[]): Promise<void> {
    const targetServers = servers.length > 0 ? servers : this.servers.filter(({ isDown }) => !isDown);
    const names = targetServers.map(({ name }) => name).join(" and ");
    const hasLeader = (): boolean => this.servers.some(({ role }) => role === "leader");
    return this.until(`${names} serve`, () => hasLeader() && targetServers.every(({ isServing }) => isServing));
  }

  // --- Starting and stopping

  start(...servers: readonly ServerNode[]): void {
    for (const server of servers) server.start();
  }

  /** Kills the processes. Their machines keep running. */
  kill(...servers: readonly ServerNode[]): void {
    for (const server of servers) this.#takeDown(server, () => server.kill());
  }

  /** Cuts the power. All unsynced data is lost. */
  powerOff(...servers: readonly ServerNode[]): void {
    for (const server of servers) this.#takeDown(server, () => server.powerOff());
  }

  #takeDown(server: ServerNode, stop: () => void): void {
    this.sim.trace.add(server.name, "fault", "goes down");
    server.machine.disk.crashPoint = null;
    stop();
  }

  // --- Network

  /** Creates a two-way network partition between two servers. */
  partition(a: ServerNode, b: ServerNode): void {
    this.partitionOneWay(a, b);
    this.partitionOneWay(b, a);
  }

  partitionOneWay(from: ServerNode, to: ServerNode): void {
    this.sim.network.partition(from.machine, to.machine);
    this.#partitions.push([from.machine, to.machine]);
  }

  /** Partitions a server from all other servers. Its clients can still reach it. */
  isolate(server: ServerNode): void {
    for (const other of this.servers) if (other !== server) this.partition(server, other);
  }

  /** Waits until a partitioned server stops serving. */
  waitUntilNotServing(server: ServerNode): Promise<void> {
    return this.until(`${server.name} stops serving`, () => !server.isServing);
  }

  /** Isolates a server and sends it writes, which it logs but cannot commit. */
  async logUncommitted(server: ServerNode, ...paths: string[]): Promise<void> {
    this.isolate(server);
    await this.writeWithoutWaiting(server, ...paths);
  }

  /** Waits until the other servers commit a write in a later epoch, then heals the network. */
  async advanceEpochWithout(server: ServerNode): Promise<void> {
    const others = this.servers.filter((other) => other !== server);
    await this.waitUntilServing(...others);
    await this.write(others.at(-1) as ServerNode, "/of-epoch-2");
    this.heal();
  }

  heal(): void {
    this.#gate.open();
    for (const [from, to] of this.#partitions.splice(0)) this.sim.network.heal(from, to);
  }

  /** Resets the connections between two servers. Data in flight is lost. */
  reset(a: ServerNode, b: ServerNode): void {
    this.sim.network.reset(a.machine, b.machine);
  }

  /**
   * Holds back all traffic from one server to another, starting at the next matching packet, until `heal`.
   *
   * @returns the packet, once it is held
   */
  async holdBefore(
    from: ServerNode,
    to: ServerNode,
    matches: (packet: QuorumPacket) => boolean,
  ): Promise<QuorumPacket> {
    const held = this.startHoldingBefore(from, to, matches);
    await this.until(`${from.name} sends the expected packet to ${to.name}`, () => held() !== null);
    return held() as QuorumPacket;
  }

  /** Like `holdBefore`, but does not wait. The returned function gives the packet once it is held. */
  startHoldingBefore(
    from: ServerNode,
    to: ServerNode,
    matches: (packet: QuorumPacket) => boolean,
  ): () => QuorumPacket | null {
    let held: QuorumPacket | null = null;
    this.#gate.closeBefore({ from: from.machine, to: to.machine }, matches, (packet) => {
      held = packet;
      this.partitionOneWay(from, to);
    });
    return () => held;
  }

  // --- Clients

  /** Connects a client that knows only this server. */
  async connect(
    server: ServerNode,
    session?: ZooKeeper["session"],
    { resolveWrites = false } = {},
  ): Promise<ClusterClient> {
    const number = ++this.#clientCount;
    const client = new ClusterClient(this.sim, {
      name: `c${number}`,
      address: clientAddress(number),
      connectString: `${server.machine.address}:${CLIENT_PORT}`,
      resolveWrites,
      ...(session === undefined ? {} : { session }),
    });
    await this.waitFor(client.zk.connected());
    return client;
  }

  /** Opens a raw connection without a handshake. */
  rawClient(server: ServerNode, port = CLIENT_PORT): RawClient {
    const number = ++this.#clientCount;
    const machine = new Machine(this.sim, { name: `c${number}`, address: clientAddress(number), clockRate: 1 });
    machine.boot();
    const connection = machine.network.connect({ host: server.machine.address, port });
    return new RawClient(connection, () => this.advance(PROPAGATION_MS));
  }

  /** Opens a raw connection and establishes or resumes a session. */
  async rawSession(
    server: ServerNode,
    session: RawClient["session"] | null = null,
    timeOut = 600_000,
  ): Promise<RawClient> {
    const client = this.rawClient(server);
    client.sendConnectRequest({ ...session, timeOut });
    await this.until("a session", () => client.connectResponse !== undefined);
    return client;
  }

  /** Returns the server's client, creating a new one after each restart of the server. */
  async #clientOf(server: ServerNode): Promise<ClusterClient> {
    const cached = this.#clients.get(server);
    const client = cached?.startCount === server.starts ? cached.client : await this.connect(server);
    this.#clients.set(server, { client, startCount: server.starts });
    await this.until(`${server.name} has its client`, () => client.zk.state === "connected");
    return client;
  }

  /** Creates or updates a node through a server, and waits for the acknowledgement. */
  async write(server: ServerNode, path: string, data = ""): Promise<void> {
    const { zk } = await this.#clientOf(server);
    await this.waitFor(this.#createOrUpdate(zk, path, data));
    await this.advance(PROPAGATION_MS);
  }

  async #createOrUpdate(zk: ZooKeeper, path: string, data: string): Promise<void> {
    await zk.create(path, data).catch((error) => {
      if (!(error instanceof NodeExistsError)) throw error;
      return zk.setData(path, data);
    });
    this.#acknowledged.set(path, data);
  }

  async writeMany(server: ServerNode, prefix: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.write(server, `${prefix}${i}`);
  }

  /** Sends writes without waiting. Any that are acknowledged later must survive. */
  async writeWithoutWaiting(server: ServerNode, ...paths: string[]): Promise<void> {
    const { zk } = await this.#clientOf(server);
    for (const path of paths) this.#createOrUpdate(zk, path, "").catch(() => {});
  }

  /** Reads a node through a server. Returns null if the node does not exist. */
  async read(server: ServerNode, path: string): Promise<string | null> {
    const { zk } = await this.#clientOf(server);
    if ((await this.waitFor(zk.exists(path))) === null) return null;
    return Buffer.from((await this.waitFor(zk.getData(path))).data ?? []).toString();
  }

  // --- Final checks

  /**
   * Removes all faults and starts all servers. They must converge on one history that contains every acknowledged
   * write, and still have it after a power failure of all servers.
   */
  async assertConverges(): Promise<void> {
    this.heal();
    this.disks.clearFaults();
    this.start(...this.servers);
    await this.#assertSameState();
    this.powerOff(...this.servers);
    this.start(...this.servers);
    await this.#assertSameState();
  }

  async #assertSameState(): Promise<void> {
    await this.waitUntilServing(...this.servers);
    const positions = (): Set<number> =>
      new Set(this.servers.map((server) => positionOf(server, this.committedHistory)));
    await this.until(
      "all servers reach the same zxid",
      () => this.servers.every(({ isServing }) => isServing) && positions().size === 1,
    );
    for (const { name, running } of this.servers) {
      checkTree(name, running.server.tree, this.committedHistory);
      for (const [path, data] of this.#acknowledged) this.#assertHasNode(name, running.server.tree, path, data);
    }
    this.#timeline.throwIfViolated();
  }

  #assertHasNode(name: string, tree: ServerNode["running"]["server"]["tree"], path: string, data: string): void {
    const node = tree.nodes.findPath(path);
    if (node !== NONE && Buffer.from(tree.nodes.data(node) ?? []).toString() === data) return;
    this.#timeline.report(
      violation("acknowledged writes survive", `${name} lacks ${path} at 0x${zxidHex(tree.lastProcessedZxid)}`),
    );
  }
}

const NONE = -1;

/** The server's last transaction. A new leader's zxid is the start of its epoch, which is not a transaction. */
function positionOf({ running }: ServerNode, committedHistory: CommittedHistory): number {
  return committedHistory.last(running.server.tree.lastProcessedZxid);
}

function textOf(error: unknown): string {
  return errorStack(error);
}

/** SCENARIO_TRACE=1 prints the trace. */
const debugPrint = process.env["SCENARIO_TRACE"] === "1" ? (line: string): void => console.log(line) : undefined;

/** A simulation whose disks lose all unsynced data in a power failure. */
class LossySimulation extends Simulation {
  override stream(name: StreamName): SeededRandom {
    return name === "disk" ? new AlwaysLoseRandom(0) : super.stream(name);
  }
}

/**
 * A random source that always picks the outcome that loses data in a power failure. MemoryFile and MemoryDirectory draw
 * from two outcomes (kept or lost) or from three (all, some or nothing).
 */
class AlwaysLoseRandom extends SeededRandom {
  override int(below: number): number {
    return below === 2 ? 1 : 0;
  }
}
