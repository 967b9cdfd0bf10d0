import { errorMessage, setInternalSizes } from "@vivarium/core/base";
import { OpCode, zxidHex } from "@vivarium/core/protocol";
import { CommittedHistory } from "../checkers/committed-history.ts";
import type { CommittedTxn } from "../checkers/committed-txn.ts";
import { LeaderChecker } from "../checkers/leaders.ts";
import { hex } from "../checkers/model.ts";
import { type Violation, violation } from "../checkers/violation.ts";
import { holdCountsOf } from "../ensemble/hold-counts.ts";
import { ServerNode } from "../ensemble/server-node.ts";
import { CLIENT_PORT, serverAddress } from "../ensemble/zoo-cfg.ts";
import { Simulation } from "../environment/simulation.ts";
import { Timeline, ViolationError } from "../environment/timeline.ts";
import type { SeedOptions, SeedReport } from "../seed-report.ts";
import { type Call, TAG } from "./calls.ts";
import { checkEvents, eventsOf } from "./check-events.ts";
import { checkOutcomes } from "./check-outcomes.ts";
import { coverageOf } from "./coverage.ts";
import {
  clientServersOf,
  configOf,
  drawPlan,
  hasUnfencedMoves,
  mayThrottle,
  type Plan,
  type ReconnectFault,
  TICK_MS,
} from "./plan.ts";
import { ReconnectFaults } from "./reconnect-faults.ts";
import { ReconnectingClient } from "./reconnecting-client.ts";

/** The event limit of a run, which detects infinite loops. */
const MAX_EVENTS = 500_000;
/** The time allowed for elections and reconnections. It is below the timeout of a call, so a stuck call is detected. */
const PROGRESS_MS = 30_000;

/**
 * Runs one seed of the `reconnects` workload, which tests write resolution and watch replay. A run has a few rounds. In
 * each, the clients pipeline non-idempotent writes, and one fault hits while those are in flight. At the end, every
 * outcome and every event is compared with the committed history.
 *
 * @param fixed Choices that replace those of the seed, to aim a test at one rule.
 */
export function runReconnects(options: SeedOptions, fixed: Partial<Plan> = {}): Promise<SeedReport> {
  return new ReconnectsRun(options, fixed).run();
}

class ReconnectsRun {
  readonly #sim: Simulation;
  readonly #timeline: Timeline;
  readonly #plan: Plan;
  readonly #history: CommittedHistory;
  readonly #servers: ServerNode[] = [];
  readonly #clients: ReconnectingClient[] = [];
  readonly #faults: ReconnectFaults;
  #stack = "";

  constructor({ seed, servers: voters = 1, config = [], print }: SeedOptions, fixed: Partial<Plan>) {
    const sim = new Simulation(seed, print);
    const plan = { ...drawPlan(sim.rng("swarm"), voters), ...fixed };
    const report = (found: Violation): void => this.#timeline.report(found);
    this.#sim = sim;
    this.#plan = plan;
    this.#timeline = new Timeline(sim, MAX_EVENTS);
    this.#history = new CommittedHistory(report, (txn, server) => this.#traceCommit(txn, server));
    this.#faults = new ReconnectFaults({ sim, plan, servers: this.#servers, clients: this.#clients });
    sim.loop.onError = (error) => this.#onError(error);
    sim.network.latency = { fromMs: plan.latencyMs / 4, toMs: plan.latencyMs };
    const leaders = new LeaderChecker(report);
    const diskRng = sim.rng("disk");
    for (let id = 1; id <= voters + plan.observers; id++) {
      const server = new ServerNode({
        sim,
        committedHistory: this.#history,
        leaders,
        id,
        address: serverAddress(id),
        clockRate: 1,
        configText: [configOf(id, plan), ...config].join("\n"),
        commitLogCount: plan.commitLogCount,
        restartMs: () => TICK_MS,
      });
      // Snapshots take time, so that writes overlap with them and make them fuzzy.
      server.machine.disk.latencyMs = (operation, path) =>
        operation === "datasync" || (operation === "write" && path.includes("snapshot"))
          ? diskRng.ms(0, plan.syncMs)
          : 0;
      this.#servers.push(server);
    }
  }

  async run(): Promise<SeedReport> {
    this.#sim.trace.add("-", "seed", `${this.#sim.seed} ${JSON.stringify(this.#plan)}`);
    setInternalSizes({ ...this.#plan.sizes, ...(!this.#plan.hasSlowElections && { finalizeWaitMs: 0 }) });
    try {
      await this.#prepare();
      for (const fault of this.#plan.rounds) await this.#round(fault);
      await this.#finish();
      this.#check();
    } catch (error) {
      if (!(error instanceof ViolationError)) throw error;
    } finally {
      setInternalSizes({});
    }
    return this.#summary();
  }

  async #prepare(): Promise<void> {
    for (const server of this.#servers) server.start();
    await this.#until("every server serves", () => this.#servers.every(({ isServing }) => isServing));
    const shared = {
      sim: this.#sim,
      history: this.#history,
      plan: this.#plan,
      connectString: clientServersOf(this.#plan)
        .map((id) => `${serverAddress(id)}:${CLIENT_PORT}`)
        .join(","),
      onError: (error: unknown) => this.#onError(error),
    };
    for (let number = 1; number <= this.#plan.clients; number++)
      this.#clients.push(new ReconnectingClient({ ...shared, number }));
    await this.#timeline.waitFor("a client creates the tree", (this.#clients[0] as ReconnectingClient).createTree());
    for (const client of this.#clients) {
      client.sync();
      client.addWatch();
      client.burst(1);
    }
    await this.#untilIdle();
  }

  async #round(fault: ReconnectFault): Promise<void> {
    const rng = this.#sim.rng("workload");
    const faults = this.#faults;
    const victim = rng.pick(this.#clients);
    if (rng.chance(0.2)) victim.addWatch();
    if (rng.chance(0.1)) victim.closeWatch();
    victim.burst(rng.between(2, 6));
    faults.inject(fault, victim);
    // These calls queue behind the victim's resolution, or cause events that it misses.
    for (const client of this.#clients) faults.after(faults.drawMs(3), () => client.burst(rng.between(1, 2)));
    if (rng.chance(0.25)) await this.#timeline.advance(faults.drawMs(4));
    else await this.#untilIdle();
  }

  /** Waits for a successful sync of each client, after which its watchers must have every event. */
  async #finish(): Promise<void> {
    await this.#untilIdle();
    const syncs = new Map<ReconnectingClient, Call>();
    await this.#until("every client completes a sync", () => {
      for (const client of this.#clients)
        if (client.isIdle && syncs.get(client)?.completion?.outcome.kind !== "succeeded")
          syncs.set(client, client.sync());
      return this.#clients.every(({ isIdle }) => isIdle);
    });
  }

  #untilIdle(): Promise<void> {
    return this.#until("every call ends", () => this.#faults.isIdle && this.#clients.every(({ isIdle }) => isIdle));
  }

  #until(what: string, isDone: () => boolean): Promise<void> {
    return this.#timeline.until(what, PROGRESS_MS, isDone);
  }

  #check(): void {
    const history = this.#history;
    const events = eventsOf(history);
    const rules = { ordersUnknownWrites: !hasUnfencedMoves(this.#plan), mayThrottle: mayThrottle(this.#plan) };
    for (const { calls, watches } of this.#clients) {
      const zxids = checkOutcomes(calls, history, rules);
      for (const watch of watches) checkEvents(watch, { history, events, zxids });
    }
    const names = new Set(this.#clients.flatMap(({ calls }) => calls.map(({ name }) => `<${name}>`)));
    for (const effect of history.transactions.flatMap(({ effects }) => effects)) {
      if (effect.kind === "delete" || effect.data === "" || names.has(effect.data)) continue;
      history.report(violation("a write has the requested effect", `no call wrote ${effect.data} to ${effect.path}`));
    }
    const { unknown, gaps } = coverageOf(this.#clients);
    if (!this.#plan.isFullyCovered || unknown + gaps === 0) return;
    const problem = `${unknown} unknown outcomes and ${gaps} gaps, although every server has the complete history`;
    history.report(violation("retained history is used", problem, "session", "reply"));
  }

  #traceCommit({ zxid, sessionId, cxid, type, effects, errorCode }: CommittedTxn, server: string): void {
    const changes = effects.map(({ kind, path }) => `${kind} ${path}`).join(", ");
    const call = effects.map((effect) => ("data" in effect ? TAG.exec(effect.data)?.[1] : undefined)).find(Boolean);
    const what =
      type === OpCode.error || errorCode !== 0 ? `error ${errorCode}` : `type ${type} ${call ?? ""} ${changes}`;
    this.#sim.trace.add(server, "commit", `0x${zxidHex(zxid)} of 0x${hex(sessionId)} cxid ${cxid} ${what}`.trimEnd());
  }

  #onError(error: unknown): void {
    if (error instanceof ViolationError) throw error;
    this.#timeline.report(violation("programs do not throw", errorMessage(error)));
    if (error instanceof Error && error.stack !== undefined) this.#stack ||= error.stack;
  }

  #summary(): SeedReport {
    const { seed, loop, trace } = this.#sim;
    const calls = this.#clients.flatMap((client) => client.calls);
    return {
      seed,
      servers: this.#plan.voters,
      observers: this.#plan.observers,
      runSize: "mixed",
      workload: "reconnects",
      members: "mixed",
      detectors: "none",
      violation: this.#timeline.violation,
      stack: this.#stack,
      hash: trace.hash,
      simulatedMs: loop.elapsedMs,
      events: loop.count,
      operations: calls.length,
      acknowledged: calls.filter(({ completion }) => completion?.outcome.kind === "succeeded").length,
      committed: this.#history.transactions.length,
      faults: this.#faults.counts,
      holds: holdCountsOf(this.#servers),
      coverage: coverageOf(this.#clients),
      trace: trace.lines,
    };
  }
}
