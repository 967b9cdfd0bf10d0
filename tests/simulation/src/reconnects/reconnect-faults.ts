import { Writer } from "@vivarium/core/jute";
import { ExtendedOp } from "@vivarium/core/protocol";
import { RawClient, raw, setData } from "@vivarium/test-support";
import type { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, serverAddress } from "../ensemble/zoo-cfg.ts";
import { Machine } from "../environment/machine.ts";
import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";
import { DUPLICATE_PATH } from "./draw-write.ts";
import { clientServersOf, type Plan, type ReconnectFault, TICK_MS } from "./plan.ts";
import type { ReconnectingClient } from "./reconnecting-client.ts";

export interface ReconnectFaultsOptions {
  readonly sim: Simulation;
  readonly plan: Plan;
  readonly servers: readonly ServerNode[];
  readonly clients: readonly ReconnectingClient[];
}

/** The number of writes of a duplicate session. Their xids are those of the original client's latest writes. */
const DUPLICATE_WRITES = 4;
/** The number of moments at which clients write while a server rejoins. */
const REJOIN_STEPS = 12;

/** Injects faults that are timed to hit writes and events in flight. Every fault ends by itself. */
export class ReconnectFaults {
  readonly counts: Partial<Record<ReconnectFault, number>> = {};
  readonly #sim: Simulation;
  readonly #plan: Plan;
  readonly #servers: readonly ServerNode[];
  readonly #clients: readonly ReconnectingClient[];
  readonly #rng: Rng;
  #scheduled = 0;
  #duplicates = 0;

  constructor({ sim, plan, servers, clients }: ReconnectFaultsOptions) {
    this.#sim = sim;
    this.#plan = plan;
    this.#servers = servers;
    this.#clients = clients;
    this.#rng = sim.rng("crash");
  }

  /** Whether every step that {@link after} scheduled has run. */
  get isIdle(): boolean {
    return this.#scheduled === 0;
  }

  /** Draws a time of up to `commits` times the duration of a write. */
  drawMs(commits: number): number {
    return this.#rng.ms(0, commits * this.#commitMs);
  }

  get #commitMs(): number {
    return 4 * this.#plan.latencyMs + this.#plan.syncMs;
  }

  after(delayMs: number, step: () => void): void {
    this.#scheduled++;
    this.#sim.loop.after(delayMs, null, () => {
      this.#scheduled--;
      step();
    });
  }

  /** Starts a fault. Call it right after `victim` has made its calls. */
  inject(fault: ReconnectFault, victim: ReconnectingClient): void {
    this.counts[fault] = (this.counts[fault] ?? 0) + 1;
    this.#trace(victim, `${fault} begins`);
    const rng = this.#rng;
    const soon = (step: () => void): void => this.after(this.drawMs(1), step);
    switch (fault) {
      case "reset":
        soon(() => victim.connection?.reset());
        break;
      case "lostReplies":
        victim.connection?.loseReplies(this.drawMs(2));
        break;
      case "truncatedReply":
        victim.connection?.truncateInput((length) => (rng.chance(0.6) ? rng.int(length) : length));
        break;
      case "lateRequests":
        victim.connection?.delayRequests({ lostMs: this.drawMs(0.5), lateMs: this.drawMs(12) });
        break;
      case "leaderKill":
        soon(() => this.#takeDown(this.#leader, "kill"));
        break;
      case "leaderRestart":
        soon(() => this.#leader.stop());
        break;
      case "powerFailure":
        soon(() => this.#takeDown(rng.pick([this.#leader, this.#serverOf(victim)]), "powerOff"));
        break;
      case "kill":
        soon(() => this.#takeDown(this.#serverOf(victim), "kill"));
        break;
      case "lateKill":
        this.#killAfterLostReplies(victim);
        break;
      case "freeze":
        this.after(this.drawMs(0.3), () => this.#freeze(victim));
        break;
      case "duplicateSession":
        this.#duplicateSession(victim);
        break;
      case "slowLearner":
        this.#delayForwarding(victim);
        break;
      case "learnerReset":
        soon(() => this.#resetQuorumConnections(this.#serverOf(victim)));
        break;
      case "leaderIsolation":
        soon(() => this.#isolateLeader());
        break;
      case "lateRequestsInNextTerm":
        this.#delayRequestsUntilNextTerm(victim);
        break;
      case "rejoinUnderLoad":
        this.#rejoinUnderLoad(victim);
    }
    if (rng.chance(0.3)) this.#interruptResolution(victim);
  }

  get #leader(): ServerNode {
    return this.#servers.find(({ role }) => role === "leader") ?? this.#rng.pick(this.#servers);
  }

  #serverOf({ connection }: ReconnectingClient): ServerNode {
    return this.#servers.find(({ machine }) => machine.address === connection?.remoteAddress) ?? this.#leader;
  }

  #trace({ name }: { name: string }, message: string): void {
    this.#sim.trace.add(name, "fault", message);
  }

  /** Ends the client's next connection too, during its opening sequence or its resends. */
  #interruptResolution(victim: ReconnectingClient): void {
    this.after(this.drawMs(5), () => victim.connection?.loseReplies(this.drawMs(1)));
  }

  #takeDown(server: ServerNode, how: "kill" | "powerOff"): void {
    if (server.isDown) return;
    this.#trace(server, how === "kill" ? "is killed" : "the power fails");
    server[how]();
    this.after(this.#rng.ms(1, TICK_MS), () => server.start());
    if (how === "kill") return;
    // The clients would otherwise notice only after most of their session timeout.
    for (const client of this.#clients) {
      const { connection } = client;
      if (connection?.remoteAddress === server.machine.address) connection.loseReplies(this.drawMs(3));
    }
  }

  /** Kills the client's server long after its last reply, so that recovery replays what the client has missed. */
  #killAfterLostReplies(victim: ReconnectingClient): void {
    const server = this.#serverOf(victim);
    const killMs = this.drawMs(12);
    victim.connection?.loseReplies(killMs);
    for (const client of this.#clients) this.after(this.#rng.ms(0, killMs / 2), () => client.burst(4));
    this.after(killMs, () => this.#takeDown(server, "kill"));
  }

  /** Pauses the client's server with requests in its buffers, while the client moves to another server. */
  #freeze(victim: ReconnectingClient): void {
    const { machine } = this.#serverOf(victim);
    this.#trace(machine, "is paused");
    machine.freeze();
    victim.connection?.delayRequests({ lostMs: this.drawMs(1), lateMs: this.drawMs(12) });
    this.after(this.drawMs(12), () => machine.thaw());
  }

  /** Delays what the client's server sends to other servers, so that its writes arrive after the session has moved. */
  #delayForwarding(victim: ReconnectingClient): void {
    const server = this.#serverOf(victim);
    this.#partition(server, this.drawMs(14), { isTwoWay: false });
    victim.connection?.loseReplies(this.drawMs(1));
    if (this.#rng.chance(0.5)) this.#interruptResolution(victim);
  }

  /** The client moves and writes. The leader then changes, and only after that do the requests reach the old connection. */
  #delayRequestsUntilNextTerm(victim: ReconnectingClient): void {
    const movedMs = 8 * this.#commitMs;
    const changeMs = 2 * movedMs;
    const lateMs = changeMs + this.drawMs(24);
    victim.connection?.delayRequests({ lostMs: 0, lateMs });
    this.after(movedMs, () => victim.burst(2));
    this.after(changeMs, () => (this.#rng.chance(0.5) ? this.#leader.stop() : this.#takeDown(this.#leader, "kill")));
    // The next round must not write before them, or the session would already have an owner.
    this.after(lateMs + this.#commitMs, () => {});
  }

  #isolateLeader(): void {
    const leader = this.#leader;
    this.#partition(leader, this.#rng.ms(4 * TICK_MS, 10 * TICK_MS), { isTwoWay: true });
  }

  #partition(server: ServerNode, durationMs: number, { isTwoWay }: { isTwoWay: boolean }): void {
    const { network } = this.#sim;
    const links = this.#servers
      .filter((other) => other !== server)
      .flatMap(({ machine }) => [
        [server.machine, machine] as const,
        ...(isTwoWay ? [[machine, server.machine] as const] : []),
      ]);
    this.#trace(server, `${isTwoWay ? "is isolated" : "cannot send to other servers"} for ${durationMs} ms`);
    for (const [from, to] of links) network.partition(from, to);
    this.after(durationMs, () => {
      for (const [from, to] of links) network.heal(from, to);
    });
  }

  #resetQuorumConnections(server: ServerNode): void {
    this.#trace(server, "loses its connections to the other servers");
    for (const other of this.#servers) if (other !== server) this.#sim.network.reset(server.machine, other.machine);
  }

  /** Restarts a learner while clients keep writing, and makes them reconnect as soon as it may serve. */
  #rejoinUnderLoad(victim: ReconnectingClient): void {
    const server = this.#rng.pick(this.#servers.filter(({ role }) => role !== "leader").concat(this.#serverOf(victim)));
    if (server.isDown) return;
    this.#trace(server, "is killed, and rejoins under load");
    server.kill();
    const startMs = this.drawMs(3);
    this.after(startMs, () => server.start());
    for (let step = 0; step < REJOIN_STEPS; step++)
      this.after(startMs + this.drawMs(6), () => this.#rng.pick(this.#clients).burst(1));
    for (const client of this.#clients)
      this.after(startMs + this.drawMs(4), () => client.connection?.loseReplies(this.drawMs(5)));
  }

  /** Takes over the client's session while its writes are unanswered, and writes with the same xids. */
  #duplicateSession(victim: ReconnectingClient): void {
    const rng = this.#rng;
    const number = ++this.#duplicates;
    const machine = new Machine(this.#sim, { name: `d${number}`, address: `10.1.0.${number}`, clockRate: 1 });
    machine.boot();
    const host = serverAddress(rng.pick(clientServersOf(this.#plan)));
    const duplicate = new RawClient(machine.network.connect({ host, port: CLIENT_PORT }));
    const { id: sessionId, password: passwd } = victim.zk.session;
    duplicate.sendConnectRequest({ sessionId, passwd, timeOut: this.#plan.sessionTimeoutMs });
    const opensStream = rng.chance(0.4);
    if (opensStream) duplicate.send(openStream(), 1);
    const writeMs = opensStream ? this.drawMs(3) : this.drawMs(0.5);
    this.after(writeMs, () => {
      const firstXid = Math.max(2, victim.lastXid - DUPLICATE_WRITES + 1);
      for (let xid = firstXid; xid < firstXid + DUPLICATE_WRITES; xid++)
        duplicate.send(setData(DUPLICATE_PATH, ""), xid);
    });
    const lostMs = writeMs + this.drawMs(3);
    if (rng.chance(0.5)) victim.connection?.loseReplies(lostMs);
    else victim.connection?.delayRequests({ lostMs, lateMs: this.drawMs(2) });
    this.after(lostMs + this.drawMs(3), () => machine.kill());
  }
}

/** An openStream request with nothing to resolve. */
function openStream(): ReturnType<typeof raw> {
  const writer = new Writer();
  writer.long(0n);
  writer.int(1 << 20);
  return raw(ExtendedOp.openStream, writer.written());
}
