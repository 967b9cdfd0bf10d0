import { ZooKeeper } from "@vivarium/client";
import { errorMessage, errorStack } from "@vivarium/core/base";
import { type Load, LoadRun, RECIPE_LOADS, SITES } from "@vivarium/test-support/load";
import { CommittedHistory } from "../checkers/committed-history.ts";
import { violation } from "../checkers/violation.ts";
import { holdCountsOf } from "../ensemble/hold-counts.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, clientAddress, operatorAddress, readerAddress, writerAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import { applyProfile } from "../environment/network-choice.ts";
import { Simulation } from "../environment/simulation.ts";
import { Timeline, ViolationError } from "../environment/timeline.ts";
import { Detectors } from "../faults/detectors.ts";
import { createServers } from "../scenarios/topology.ts";
import type { SeedOptions, SeedReport } from "../seed-report.ts";
import { MemberReader, READ_MS } from "./member-reader.ts";

const MAX_EVENTS = 2_000_000;
/** The time limit of a phase. The checks within a phase have much shorter limits. */
const PHASE_MS = 600_000;
/** The timing is that of Apache's sample zoo.cfg. */
const SETTINGS = ["tickTime=2000", "initLimit=10", "syncLimit=5", "extendedTypesEnabled=true"];
const JITTER = { fromMs: 0, toMs: 0.25 };
const FSYNC = { fromMs: 0.5, toMs: 2 };
/** How far a burst of writes puts a member behind. It stays below `syncLimit`, so the member stays connected. */
const BACKLOG = { fromMs: 3000, toMs: 7000 };
const BURST_WRITE_BYTES = 32 * 1024;

/**
 * Runs one seed of the `load` workload, which injects no faults. Three clients keep one recipe busy, and their work must
 * complete in time. If the network has a narrow link, a burst of writes then fills it.
 * A {@link MemberReader} checks each member throughout.
 */
export function runLoad(options: SeedOptions): Promise<SeedReport> {
  return new LoadSeed(options).run();
}

class LoadSeed {
  readonly #options: Pick<SeedReport, "seed" | "servers" | "workload" | "detectors" | "network">;
  readonly #sim: Simulation;
  readonly #timeline: Timeline;
  readonly #history = new CommittedHistory((found) => this.#timeline.report(found));
  readonly #servers: readonly ServerNode[];
  #completed = 0;
  #stack = "";

  constructor({
    seed,
    servers = 1,
    workload = "load",
    detectors = "none",
    network = "mixed",
    config = [],
    print,
  }: SeedOptions) {
    const sim = new Simulation(seed, print);
    this.#options = { seed, servers, workload, detectors, network };
    this.#sim = sim;
    this.#timeline = new Timeline(sim, MAX_EVENTS);
    sim.loop.onError = (error) => {
      this.#stack ||= errorStack(error);
      this.#timeline.report(violation("programs do not throw", errorMessage(error)));
    };
    sim.network.latency = JITTER;
    const { roundTripMs } = applyProfile(sim, network);
    const detection = new Detectors(sim, detectors, { latencyMs: JITTER, syncMs: FSYNC, flushDelayMs: 0 }, roundTripMs);
    this.#servers = createServers(sim, this.#history, {
      servers,
      observers: servers > 1 && sim.rng("swarm").chance(1 / 3) ? 1 : 0,
      config: (id) => [...SETTINGS, ...detection.ofServer(`s${id}`), ...config],
    });
    const rng = sim.rng("disk");
    for (const { machine } of this.#servers) {
      machine.disk.latencyMs = (operation) => (operation === "datasync" ? rng.ms(FSYNC.fromMs, FSYNC.toMs) : 0);
    }
  }

  async run(): Promise<SeedReport> {
    try {
      for (const server of this.#servers) server.start();
      await this.#timeline.until("every server serves", PHASE_MS, () =>
        this.#servers.every(({ isServing }) => isServing),
      );
      const leader = this.#servers.find(({ role }) => role === "leader") ?? (this.#servers[0] as ServerNode);
      const writer = this.#connect(this.#boot("w", writerAddress(leader.id)), leader);
      await this.#timeline.waitFor("a client creates the tree", writer.create("/app"));
      await this.#timeline.waitFor(
        "the readers start",
        Promise.all(this.#servers.map((server) => this.#startReader(server))),
      );
      await this.#runRecipe(leader, writer);
      await this.#fillNarrowLink(leader, writer);
    } catch (error) {
      if (!(error instanceof ViolationError)) throw error;
    }
    return this.#summary();
  }

  #boot(name: string, address: string): Machine {
    const machine = new Machine(this.#sim, { name, address, clockRate: 1 });
    machine.boot();
    return machine;
  }

  #connect({ name, clock, network }: Machine, server: ServerNode): ZooKeeper {
    return new ZooKeeper(`${server.machine.address}:${CLIENT_PORT}`, {
      clock,
      network,
      random: this.#sim.stream("programs").fork(name),
      onSessionEvent: ({ type }) => this.#sim.trace.add(name, "session", `${type} (${server.name})`),
    });
  }

  #startReader(server: ServerNode): Promise<void> {
    const machine = this.#boot(`r${server.id}`, readerAddress(server.id));
    const zk = this.#connect(machine, server);
    return new MemberReader({ server, zk, clock: machine.clock, report: this.#history.report }).start();
  }

  async #runRecipe(leader: ServerNode, writer: ZooKeeper): Promise<void> {
    const sim = this.#sim;
    const rng = sim.rng("workload");
    const name = rng.pick(this.#options.workload.split(":")[1]?.split(",") ?? Object.keys(RECIPE_LOADS));
    const contenders = SITES.map((index) => ({
      machine: this.#boot(`c${index + 1}`, clientAddress(index + 1)),
      server: rng.pick(this.#servers),
    }));
    const clients = contenders.map(({ machine, server }) => this.#connect(machine, server));
    await this.#timeline.waitFor("the clients connect", Promise.all(clients.map((zk) => zk.connected())));
    const run = new LoadRun(RECIPE_LOADS[name] as Load, {
      clients,
      writer,
      path: "/app/recipe",
      clock: this.#boot("load", operatorAddress).clock,
      random: rng.random,
      roundTripMs: Math.max(...contenders.map(({ machine, server }) => this.#writeMs(machine, server, leader))),
    });
    sim.trace.add("-", "phase", `load on ${name}, with round trips of ${run.roundTripMs} ms`);
    run.check().catch((error) => {
      this.#timeline.report(
        violation("recipes make progress under load", `${name}: ${errorMessage(error)}`, "session"),
      );
    });
    await this.#timeline.until("the load ends", PHASE_MS, () => run.hasPassed);
    sim.trace.add("-", "check", `the slowest work took ${run.slowest.toFixed(1)} round trips`);
    this.#completed = run.completed;
    for (const { machine } of contenders) machine.kill();
  }

  /** The duration of a write: the round trips to the client's server, from there to the leader, and to a quorum. */
  #writeMs(client: Machine, server: ServerNode, leader: ServerNode): number {
    const between = (a: Machine, b: Machine): number =>
      2 * (this.#sim.network.route(a.address, b.address).delayMs + JITTER.toMs);
    const voters = this.#servers.slice(0, this.#options.servers);
    const ackTimes = voters.map(({ machine }) => between(leader.machine, machine)).sort((a, b) => a - b);
    const quorumMs = ackTimes[Math.floor(voters.length / 2)] as number;
    return between(client, server.machine) + between(server.machine, leader.machine) + quorumMs + FSYNC.toMs;
  }

  /** Writes more than a narrow link carries, and waits until the members behind it have caught up. */
  async #fillNarrowLink(leader: ServerNode, writer: ZooKeeper): Promise<void> {
    const { network, trace } = this.#sim;
    const [bytesPerMs] = this.#servers.flatMap(
      ({ machine }) => network.route(leader.machine.address, machine.address).bytesPerMs ?? [],
    );
    if (bytesPerMs === undefined) return;
    const backlogMs = this.#sim.rng("workload").ms(BACKLOG.fromMs, BACKLOG.toMs);
    trace.add("-", "phase", `a burst of writes fills the narrow link for ${backlogMs} ms`);
    const data = "x".repeat(BURST_WRITE_BYTES);
    const writes = Array.from({ length: (backlogMs * bytesPerMs) / data.length }, () => writer.setData("/app", data));
    await this.#timeline.waitFor("a client writes a burst", Promise.all(writes));
    const zxid = leader.highestZxid;
    await this.#timeline.until("every member catches up", 2 * backlogMs, () =>
      this.#servers.every(({ highestZxid }) => highestZxid >= zxid),
    );
    await this.#timeline.advance(2 * READ_MS);
  }

  #summary(): SeedReport {
    const { loop, trace } = this.#sim;
    return {
      ...this.#options,
      observers: this.#servers.length - this.#options.servers,
      runSize: "mixed",
      members: "mixed",
      violation: this.#timeline.violation,
      stack: this.#stack,
      hash: trace.hash,
      simulatedMs: loop.elapsedMs,
      events: loop.count,
      operations: this.#completed,
      acknowledged: this.#completed,
      committed: this.#history.transactions.length,
      faults: {},
      holds: holdCountsOf(this.#servers),
      trace: trace.lines,
    };
  }
}
