/**
 * Where whole ensembles play known bugs: real servers on simulated machines, real clients, and the checkers of the
 * simulator, all driven by steps. Power failures take everything that was not synced.
 *
 *   Stage.open ─► steps: kill, powerOff, start, write, cut, holdBefore, crashAt … ─► agree: the end must be good
 *
 * Whatever breaks a promise on the way ends the play: `pass`, `until` and all that waits throw it.
 */

import assert from "node:assert/strict";
import type { ZooKeeper } from "@vivarium/client";
import { errorStack } from "@vivarium/core/base";
import { type QuorumPacket, zxidHex } from "@vivarium/core/protocol";
import { RawClient } from "@vivarium/test-support";
import { checkTree } from "../checkers/check-tree.ts";
import { Truth } from "../checkers/truth.ts";
import { violation } from "../checkers/violation.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, clientAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../world/machine.ts";
import { Timeline } from "../world/timeline.ts";
import { castServers, type StageOptions } from "./cast.ts";
import { ForgetfulWorld } from "./forgetful-world.ts";
import { PacketGate } from "./packet-gate.ts";
import { StageClient } from "./stage-client.ts";
import { StageDisks } from "./stage-disks.ts";

/** Until all have heard of a write that somebody was told of. */
const SPREADING_MS = 5;
/** Longer than servers that look for each other in vain may stay silent. */
const PATIENCE_MS = 130_000;

export class Stage {
  readonly world = new ForgetfulWorld(1, debugPrint);
  readonly #time = new Timeline(this.world);
  readonly truth = new Truth((found) => this.#time.report(found));
  readonly servers: readonly ServerNode[];
  readonly disks = new StageDisks(this);
  readonly #gate = new PacketGate(this.world.network);
  readonly #cuts: [Machine, Machine][] = [];
  /** The client that writes through a server for as long as that lives. */
  readonly #clients = new Map<ServerNode, { client: StageClient; life: number }>();
  /** What clients were told to be written: data by path. */
  readonly #acknowledged = new Map<string, string>();
  #clientCount = 0;

  /** All servers are down. */
  constructor(options: StageOptions) {
    this.world.loop.onError = (error) => this.#time.report(violation("programs do not throw", textOf(error)));
    this.servers = castServers(this.world, this.truth, options);
  }

  /** The ensemble is up and in service. */
  static async open(options: StageOptions): Promise<Stage> {
    const stage = new Stage(options);
    stage.start(...stage.servers);
    await stage.serving();
    return stage;
  }

  // --- who

  /** The first three, the leader last: of equal servers the one with the highest id wins. */
  get three(): [ServerNode, ServerNode, ServerNode] {
    return this.servers.slice(0, 3) as [ServerNode, ServerNode, ServerNode];
  }

  /** The one that leads now. */
  get leader(): ServerNode {
    const leader = this.servers.find(({ role }) => role === "leader");
    assert.ok(leader !== undefined, "nobody leads");
    return leader;
  }

  get followers(): ServerNode[] {
    return this.servers.filter(({ role }) => role === "follower");
  }

  // --- time

  pass(ms: number): Promise<void> {
    return this.#time.pass(ms);
  }

  async until(what: string, isSo: () => boolean, patienceMs = PATIENCE_MS): Promise<void> {
    await this.#time.pass(patienceMs, isSo);
    assert.ok(isSo(), `${what}: not within ${patienceMs} ms`);
  }

  /** The answer, when it is there. */
  async answer<T>(promise: Promise<T>): Promise<T> {
    let isThere = false;
    const there = (): void => {
      isThere = true;
    };
    promise.then(there, there);
    await this.until("an answer", () => isThere);
    return promise;
  }

  /** These serve clients, one of all servers as leader. Default: all that are not down. */
  serving(...servers: readonly ServerNode[]): Promise<void> {
    const wanted = servers.length > 0 ? servers : this.servers.filter(({ isDown }) => !isDown);
    const names = wanted.map(({ name }) => name).join(" and ");
    const leads = (): boolean => this.servers.some(({ role }) => role === "leader");
    return this.until(`${names} serve`, () => leads() && wanted.every(({ isServing }) => isServing));
  }

  // --- lives and deaths

  start(...servers: readonly ServerNode[]): void {
    for (const server of servers) server.start();
  }

  /** The processes die; their machines go on. */
  kill(...servers: readonly ServerNode[]): void {
    for (const server of servers) this.#lose(server, () => server.kill());
  }

  /** All that they have not synced is gone. */
  powerOff(...servers: readonly ServerNode[]): void {
    for (const server of servers) this.#lose(server, () => server.powerOff());
  }

  #lose(server: ServerNode, how: () => void): void {
    this.world.trace.add(server.name, "fault", "goes down");
    server.machine.disk.crashPoint = null;
    how();
  }

  /** How often a server has said this. */
  said(server: ServerNode, text: string): number {
    return this.world.trace.lines.filter(({ who, what }) => who === server.name && what.includes(text)).length;
  }

  // --- the network

  /** Nothing passes between them, in either direction. */
  cut(a: ServerNode, b: ServerNode): void {
    this.cutOneWay(a, b);
    this.cutOneWay(b, a);
  }

  cutOneWay(from: ServerNode, to: ServerNode): void {
    this.world.network.cut(from.machine, to.machine);
    this.#cuts.push([from.machine, to.machine]);
  }

  /** Nothing passes between this server and all others; its clients reach it. */
  isolate(server: ServerNode): void {
    for (const other of this.servers) if (other !== server) this.cut(server, other);
  }

  /** Until a server that is cut off has noticed it. */
  givesUp(server: ServerNode): Promise<void> {
    return this.until(`${server.name} gives up`, () => !server.isServing);
  }

  /** Cut off from all others, this server logs what its clients write; none of them is answered. */
  async logAlone(server: ServerNode, ...paths: string[]): Promise<void> {
    this.isolate(server);
    await this.writeUnheard(server, ...paths);
  }

  /** The others serve and write in a later epoch; then this server can reach them again. */
  async goOnWithout(server: ServerNode): Promise<void> {
    const others = this.servers.filter((other) => other !== server);
    await this.serving(...others);
    await this.write(others.at(-1) as ServerNode, "/of-epoch-2");
    this.heal();
  }

  heal(): void {
    this.#gate.open();
    for (const [from, to] of this.#cuts.splice(0)) this.world.network.heal(from, to);
  }

  /** The connections between the two break; what was on its way is lost. */
  reset(a: ServerNode, b: ServerNode): void {
    this.world.network.reset(a.machine, b.machine);
  }

  /**
   * From the next such packet between two servers on nothing passes in that direction, until `heal`.
   * @returns when that packet has arrived
   */
  async holdBefore(
    from: ServerNode,
    to: ServerNode,
    isWanted: (packet: QuorumPacket) => boolean,
  ): Promise<QuorumPacket> {
    const held = this.holdingBefore(from, to, isWanted);
    await this.until(`the packet that is waited for goes from ${from.name} to ${to.name}`, () => held() !== null);
    return held() as QuorumPacket;
  }

  /** The same without waiting: what is returned tells the packet once it is held. */
  holdingBefore(
    from: ServerNode,
    to: ServerNode,
    isWanted: (packet: QuorumPacket) => boolean,
  ): () => QuorumPacket | null {
    let held: QuorumPacket | null = null;
    this.#gate.closeBefore({ from: from.machine, to: to.machine }, isWanted, (packet) => {
      held = packet;
      this.cutOneWay(from, to);
    });
    return () => held;
  }

  // --- clients

  /** A session of a client of this server alone. */
  async connect(server: ServerNode, session?: ZooKeeper["session"]): Promise<StageClient> {
    const number = ++this.#clientCount;
    const client = new StageClient(this.world, {
      name: `c${number}`,
      address: clientAddress(number),
      connectString: `${server.machine.address}:${CLIENT_PORT}`,
      ...(session === undefined ? {} : { session }),
    });
    await this.answer(client.zk.connected());
    return client;
  }

  /** A connection on which nothing has been said. */
  rawClient(server: ServerNode, port = CLIENT_PORT): RawClient {
    const number = ++this.#clientCount;
    const machine = new Machine(this.world, { name: `c${number}`, address: clientAddress(number), clockRate: 1 });
    machine.boot();
    const connection = machine.network.connect({ host: server.machine.address, port });
    return new RawClient(connection, () => this.pass(SPREADING_MS));
  }

  /** One with a session. */
  async rawSession(
    server: ServerNode,
    session: RawClient["session"] | null = null,
    timeOut = 600_000,
  ): Promise<RawClient> {
    const client = this.rawClient(server);
    client.sendHello({ ...session, timeOut });
    await this.until("a session", () => client.greeting !== undefined);
    return client;
  }

  /** The one that keeps its session as long as the server lives. */
  async #clientOf(server: ServerNode): Promise<StageClient> {
    const known = this.#clients.get(server);
    const client = known?.life === server.starts ? known.client : await this.connect(server);
    this.#clients.set(server, { client, life: server.starts });
    await this.until(`${server.name} has its client`, () => client.zk.state === "connected");
    return client;
  }

  /** Creates or changes a node through a server, and is told that it is done. */
  async write(server: ServerNode, path: string, data = ""): Promise<void> {
    const { zk } = await this.#clientOf(server);
    await this.answer(this.#written(zk, path, data));
    await this.pass(SPREADING_MS);
  }

  async #written(zk: ZooKeeper, path: string, data: string): Promise<void> {
    await zk.create(path, data).catch((error) => {
      if (!/NODEEXISTS/.test(String(error))) throw error;
      return zk.setData(path, data);
    });
    this.#acknowledged.set(path, data);
  }

  async writeMany(server: ServerNode, prefix: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.write(server, `${prefix}${i}`);
  }

  /** Asks for writes and leaves it at that; those that are ever acknowledged count. */
  async writeUnheard(server: ServerNode, ...paths: string[]): Promise<void> {
    const { zk } = await this.#clientOf(server);
    for (const path of paths) this.#written(zk, path, "").catch(() => {});
  }

  /** What a client of this server reads; null: there is no such node. */
  async read(server: ServerNode, path: string): Promise<string | null> {
    const { zk } = await this.#clientOf(server);
    if ((await this.answer(zk.exists(path))) === null) return null;
    return Buffer.from((await this.answer(zk.getData(path))).data ?? []).toString();
  }

  // --- the end

  /**
   * All is well again and everybody up. All servers must come to serve the one history, with all that was acknowledged,
   * and have it still when the power has failed everywhere.
   */
  async agree(): Promise<void> {
    this.heal();
    this.disks.mend();
    this.start(...this.servers);
    await this.#serveTheSame();
    this.powerOff(...this.servers);
    this.start(...this.servers);
    await this.#serveTheSame();
  }

  async #serveTheSame(): Promise<void> {
    await this.serving(...this.servers);
    const positions = (): Set<number> => new Set(this.servers.map((server) => positionOf(server, this.truth)));
    await this.until(
      "all stand at one zxid",
      () => this.servers.every(({ isServing }) => isServing) && positions().size === 1,
    );
    for (const { name, running } of this.servers) {
      checkTree(name, running.server.tree, this.truth);
      for (const [path, data] of this.#acknowledged) this.#mustHave(name, running.server.tree, path, data);
    }
    this.#time.stopIfBroken();
  }

  #mustHave(name: string, tree: ServerNode["running"]["server"]["tree"], path: string, data: string): void {
    const node = tree.nodes.findPath(path);
    if (node !== NONE && Buffer.from(tree.nodes.data(node) ?? []).toString() === data) return;
    this.#time.report(
      violation("what is acknowledged survives", `${name} lacks ${path} at 0x${zxidHex(tree.lastProcessedZxid)}`),
    );
  }
}

const NONE = -1;

/** A leader of a new epoch stands at no transaction. */
function positionOf({ running }: ServerNode, truth: Truth): number {
  return truth.last(running.server.tree.lastProcessedZxid);
}

function textOf(error: unknown): string {
  return errorStack(error);
}

/** STAGE_TRACE=1 shows every line of what happens. */
const debugPrint = process.env["STAGE_TRACE"] === "1" ? (line: string): void => console.log(line) : undefined;
