import type { DiskOperation } from "@vivarium/core/runtime";
import type { CommittedHistory } from "../checkers/committed-history.ts";
import type { ServerNode } from "../ensemble/server-node.ts";
import { ELECTION_PORT } from "../ensemble/zoo-cfg.ts";
import type { Machine } from "../environment/machine.ts";
import type { Rng } from "../environment/rng.ts";
import type { Simulation } from "../environment/simulation.ts";
import type { Backups } from "../operations/backups.ts";
import { DuplicateSession } from "../workload/duplicate-session.ts";
import type { WorkloadClient } from "../workload/workload.ts";
import { ApacheFiles, CLUSTER_ID_PATH } from "./apache-files.ts";
import { CommonDamage } from "./common-damage.ts";
import { cronPurge } from "./cron-purge.ts";
import { ENVIRONMENT_FAULTS, FAULTS, type FaultKind } from "./faults.ts";
import { LostAcks } from "./lost-acks.ts";
import { LostWrites } from "./lost-writes.ts";
import { Operator } from "./operator.ts";
import { StorageFaults } from "./storage-faults.ts";
import type { SwarmOptions } from "./swarm.ts";
import { atSyncPhase } from "./sync-phases.ts";

export interface NemesisOptions {
  sim: Simulation;
  swarm: SwarmOptions;
  servers: readonly ServerNode[];
  clients: readonly WorkloadClient[];
  committedHistory: CommittedHistory;
  /** The backup operations of the run, or null in a run without backups. */
  backups: Backups | null;
}

const MAX_OPERATIONS_BEFORE_CRASH = 60;
/** About the number of disk operations in a truncation, or of those that a repair performs on `REPAIR_FILES`. */
const AIMED_OPERATIONS = 30;
const REPAIR_FILES = /\/repair|\/quarantine/;
/**
 * Upper bounds for the first xid of a client that duplicates a session. They are chosen so that its xids collide with
 * those of the original client, whether that client is new or long-running.
 */
const FIRST_XID_BOUNDS = [1, 20, 400];
const SNAPSHOT_FILE = /snapshot\./;
/**
 * The time within which a server must exit after an internal error. A serving server exits at once, but a starting
 * server first waits for pending disk operations.
 */
const EXITS_WITHIN_MS = 10_000;
/**
 * The number of write bursts that follow a membership change under load. They are spaced by about one commit latency.
 */
const BURSTS = 3;
const MEMBERSHIP_FILES = /^\/conf/;
/**
 * The groups of files that the slowFile fault can stall: logs, snapshots, epoch files, membership files, and everything
 * but logs and snapshots.
 */
const SLOW_FILES = [/\/log\./, /\/snapshot\./, /Epoch/, MEMBERSHIP_FILES, /^(?!.*\/(log|snapshot)\.)/];
const ENVIRONMENT_KINDS: ReadonlySet<FaultKind> = new Set(ENVIRONMENT_FAULTS);
const WRITE_OPERATIONS: readonly DiskOperation[] = ["write", "datasync", "syncDirectory", "rename", "open"];

/**
 * Injects the faults that were drawn for the run (see {@link SwarmOptions}), each kind at its own rate, and reverts
 * them when the fault phase ends.
 */
export class Nemesis {
  readonly #sim: Simulation;
  readonly #swarm: SwarmOptions;
  readonly #servers: readonly ServerNode[];
  readonly #clients: readonly WorkloadClient[];
  readonly #rng: Rng;
  /** The random stream for all faults other than environment faults. */
  readonly #applicationFaultRng: Rng;
  /** Functions that revert the active faults. */
  readonly #undo = new Set<() => void>();
  readonly #operator: Operator;
  readonly #storageFaults: StorageFaults;
  /** The random stream for the incidents. */
  readonly #incidentRng: Rng;
  readonly #commonDamage: CommonDamage;
  readonly #apacheFiles: ApacheFiles;
  readonly #lostWrites: LostWrites;
  readonly #lostAcks: LostAcks;
  readonly #backups: Backups | null;
  #active = false;
  /** The clients that have duplicated a session. */
  readonly duplicates: DuplicateSession[] = [];
  readonly counts: Partial<Record<FaultKind, number>> = {};

  constructor({ sim, swarm, servers, clients, committedHistory, backups }: NemesisOptions) {
    this.#sim = sim;
    this.#swarm = swarm;
    this.#servers = servers;
    this.#clients = clients;
    this.#rng = sim.rng("crash");
    this.#applicationFaultRng = sim.rng("inner");
    this.#operator = new Operator(sim, servers);
    this.#storageFaults = new StorageFaults(sim, servers, swarm.servers);
    this.#incidentRng = sim.rng("incidents");
    this.#commonDamage = new CommonDamage({ sim, servers, voters: swarm.servers, report: committedHistory.report });
    this.#apacheFiles = new ApacheFiles({ sim, servers, committedHistory });
    this.#lostWrites = new LostWrites(sim, servers, swarm.servers);
    this.#lostAcks = new LostAcks({
      sim,
      swarm,
      servers,
      clients,
      isActive: () => this.#active,
      revertAfter: (ms, undo) => this.#revertAfter(ms, undo),
    });
    this.#backups = backups;
  }

  /** Sets the network, disks and clocks to their fault-free behavior. */
  resetEnvironment(): void {
    const { network } = this.#sim;
    network.latency = this.#swarm.latencyMs;
    for (const { machine } of this.#servers) {
      this.#resetDisk(machine);
      machine.clock.clearFault();
    }
  }

  #resetDisk({ disk }: Machine): void {
    const rng = this.#sim.rng("disk");
    const { fromMs, toMs } = this.#swarm.syncMs;
    disk.latencyMs = (operation) => (operation === "datasync" ? rng.ms(fromMs, toMs) : 0);
    disk.fault = () => null;
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    disk.crashPoint = null;
  }

  begin(): void {
    this.#active = true;
    for (const kind of FAULTS) {
      const meanMs = this.#swarm.faults[kind];
      if (meanMs !== undefined) this.#schedule(kind, meanMs);
    }
    if (this.#swarm.apacheMember === "follower") this.#isolateLeaders();
  }

  /** Partitions leaders from all machines except the Apache member, which then logs proposals that are never committed. */
  #isolateLeaders(): void {
    this.#sim.loop.after(this.#sim.rng("apache").waitMs(this.#swarm.chaosMs / 3), null, () => {
      if (!this.#active) return;
      const leader = this.#servers.find(({ role }) => role === "leader");
      if (leader !== undefined) this.#isolate(leader.machine);
      this.#isolateLeaders();
    });
  }

  /** Stops injecting faults, reverts the active ones, and starts every process that is down. */
  end(): void {
    this.#active = false;
    this.#sim.network.deliveryFilter = null;
    for (const undo of [...this.#undo]) undo();
    this.#operator.exit();
    this.resetEnvironment();
    for (const server of this.#servers) server.start();
    for (const client of this.#clients) if (!client.machine.isRunning) client.start();
  }

  #schedule(kind: FaultKind, meanMs: number): void {
    const rng = ENVIRONMENT_KINDS.has(kind) ? this.#rng : this.#applicationFaultRng;
    this.#sim.loop.after(rng.waitMs(meanMs), null, () => {
      if (!this.#active) return;
      if (this.#inject(kind)) this.counts[kind] = (this.counts[kind] ?? 0) + 1;
      this.#schedule(kind, meanMs);
    });
  }

  #traceFault(source: string, message: string): void {
    this.#sim.trace.add(source, "fault", message);
  }

  /** Draws the duration of a temporary fault, multiplied by the run's scale factor for fault durations. */
  #durationMs(fromMs: number, toMs: number): number {
    const { pace } = this.#swarm;
    return this.#rng.ms(fromMs * pace, toMs * pace);
  }

  /** Calls `undo` after `ms`, or when the fault phase ends if that is sooner. The returned function calls it early. */
  #revertAfter(ms: number, undo: () => void): () => void {
    const once = (): void => {
      if (this.#undo.delete(once)) undo();
    };
    this.#undo.add(once);
    this.#sim.loop.after(ms, null, once);
    return once;
  }

  /** Injects one fault. Returns false if there was no suitable target. */
  #inject(kind: FaultKind): boolean {
    switch (kind) {
      case "powerFailure":
        return this.#onServer((server) => this.#powerOff(server, "the power fails"));
      case "crashPoint":
        return this.#onServer((server) => this.#setCrashPoint(server));
      case "kill":
        return this.#onServer((server) => this.#kill(server));
      case "restart":
        return this.#onServer((server) => this.#restart(server));
      case "freeze":
        return this.#freeze(this.#rng.pick([...this.#servers, ...this.#clients]).machine);
      case "slowDisk":
        return this.#onServer((server) => this.#slowDisk(server));
      case "failingDisk":
        return this.#onServer((server) => this.#failingDisk(server));
      case "fullDisk":
        return this.#onServer((server) => this.#fullDisk(server));
      case "oneWayPartition":
        return this.#oneWayPartition();
      case "isolation":
        return this.#isolate(this.#rng.pick([...this.#servers, ...this.#clients]).machine);
      case "zonePartition":
        return this.#partitionZone();
      case "reset":
        return this.#reset();
      case "forgottenConnections":
        return this.#forgetConnections();
      case "slowNetwork":
        return this.#slowNetwork();
      case "wallJump":
        return this.#onServer((server) => this.#jumpWallClock(server));
      case "clientKill":
        return this.#killClient();
      case "memberChange":
        return this.#changeMembers();
      case "slowFile":
        return this.#slowFile(
          this.#applicationFaultRng.pick(this.#servers),
          this.#applicationFaultRng.pick(SLOW_FILES),
        );
      case "purge":
        return !this.#commonDamage.isActive && this.#applicationFaultRng.pick(this.#servers).purge();
      case "damagedFile":
        void this.#damageFile();
        return false;
      case "backup":
        return this.#backups?.startRandomBackup() === true;
      case "internalError":
        return this.#injectError(this.#applicationFaultRng.pick(this.#servers));
      case "duplicateSession":
        return this.#duplicateSession(
          this.#applicationFaultRng.pick(this.#clients),
          this.#applicationFaultRng.pick(this.#servers),
        );
      case "aimedFault":
        return this.#aimAtPhase();
      case "leaderChange":
        return this.#changeLeader();
      case "lostAcks":
        return this.#lostAcks.inject();
      case "hungDisk":
        return this.#hangDisk(this.#incidentRng.pick(this.#servers));
      case "allDisksFull":
        for (const server of this.#servers) this.#fullDisk(server);
        return true;
      case "commonDamage":
        void this.#damageAll();
        return false;
      case "diskReplacement":
        this.#startLater(this.#storageFaults.replaceDisk());
        return true;
      case "lostWrites":
        this.#prepareLostWrites();
        return false;
      case "cronPurge":
        return this.#runCronPurge(this.#incidentRng.pick(this.#servers));
      case "apacheFiles":
        return this.#restartFromApacheFiles();
    }
  }

  /** Makes the sender or the receiver of the next LEADERINFO, NEWLEADER or TRUNC fail, and often causes an election. */
  #aimAtPhase(): boolean {
    const rng = this.#incidentRng;
    const { latencyMs, syncMs } = this.#swarm;
    atSyncPhase({ sim: this.#sim, rng, servers: this.#servers }, (server) => {
      // The operations of a truncation or of storing an epoch follow at once, so a crash point lands among them.
      if (rng.chance(1 / 3)) return this.#setCrashPoint(server, AIMED_OPERATIONS);
      this.#sim.loop.after(rng.pick([0, rng.ms(0, latencyMs.toMs + 3 * syncMs.toMs)]), null, () => {
        if (!this.#active || server.isDown) return;
        rng.pick([
          () => this.#kill(server),
          () => this.#powerOff(server, "the power fails"),
          () => this.#isolate(server.machine),
          () => this.#freeze(server.machine),
          () => this.#hangDisk(server),
        ])();
      });
    });
    const leader = this.#servers.find(({ role }) => role === "leader");
    if (leader !== undefined && rng.chance(0.5)) this.#restart(leader);
    return true;
  }

  #changeLeader(): boolean {
    const leader = this.#servers.find(({ role }) => role === "leader");
    if (leader === undefined) return false;
    const resetConnections = (): void => {
      this.#traceFault(leader.name, "loses its connections to the other servers");
      for (const other of this.#servers) if (other !== leader) this.#sim.network.reset(leader.machine, other.machine);
    };
    this.#incidentRng.pick([() => this.#restart(leader), () => this.#kill(leader), resetConnections])();
    return true;
  }

  #hangDisk(server: ServerNode): boolean {
    const ms = this.#durationMs(500, 8000);
    this.#traceFault(server.name, `its disk hangs for ${ms} ms`);
    server.machine.disk.hang();
    this.#revertAfter(ms, () => server.machine.disk.resume());
    return true;
  }

  /** Like `#damageFile`, this method updates the fault count itself. */
  async #damageAll(): Promise<void> {
    if (this.#commonDamage.isActive) return;
    const isInjected = await this.#commonDamage.inject();
    for (const server of this.#servers) this.#startLater(server);
    if (!isInjected) return;
    this.counts.commonDamage = (this.counts.commonDamage ?? 0) + 1;
    this.#revertAfter(this.#durationMs(2000, 8000), () => {
      for (const server of this.#commonDamage.undo()) this.#startLater(server);
    });
  }

  /** Takes a minority down, so that the writes that are lost a little later have as few copies as possible. */
  #prepareLostWrites(): void {
    const rng = this.#sim.rng("losses");
    const others = this.#servers.slice(0, this.#swarm.servers).filter(({ role }) => role !== "leader");
    const behind: ServerNode[] = [];
    while (behind.length < this.#swarm.servers >> 1 && others.length > 0)
      behind.push(...others.splice(rng.int(others.length), 1));
    for (const server of behind) if (!server.isDown) this.#kill(server);
    rng.pick(this.#clients).burst?.();
    const { latencyMs, syncMs } = this.#swarm;
    this.#sim.loop.after(rng.ms(0, 10 * (latencyMs.toMs + syncMs.toMs)), null, () => {
      if (this.#active) void this.#loseWrites(behind);
    });
  }

  /**
   * Often also kills the members that still have the writes, and starts the others first. Like `#damageFile`, this
   * method updates the fault count itself.
   */
  async #loseWrites(behind: readonly ServerNode[]): Promise<void> {
    const rng = this.#sim.rng("losses");
    const victims =
      this.#swarm.faults.memberChange === undefined && rng.chance(1 / 4)
        ? await this.#lostWrites.injectInAllButOne()
        : await this.#lostWrites.injectInOne(rng.pick(this.#servers.filter((server) => !behind.includes(server))));
    if (victims.length === 0) return;
    this.counts.lostWrites = (this.counts.lostWrites ?? 0) + 1;
    const killsOthers = rng.chance(2 / 3);
    for (const server of this.#servers) {
      if (victims.includes(server) || behind.includes(server))
        this.#sim.loop.after(rng.ms(0, 300 * this.#swarm.pace), null, () => server.start());
      else if (killsOthers && !server.isDown) this.#kill(server);
    }
  }

  #runCronPurge(server: ServerNode): boolean {
    if (!server.isUp) return false;
    // File times mean nothing on a machine whose clock jumps.
    const by = this.#swarm.faults.wallJump === undefined && this.#incidentRng.chance(0.5) ? "age" : "count";
    cronPurge(server, by).then(
      (deleted) => {
        this.#traceFault(server.name, `a cron job has purged by ${by}: ${deleted.join(" ") || "nothing"}`);
        // Only a start shows whether the remaining files are enough.
        if (this.#active && deleted.length > 0 && this.#incidentRng.chance(0.5)) this.#kill(server);
      },
      (error: Error) => this.#traceFault(server.name, `a cron job could not purge: ${error.message}`),
    );
    return true;
  }

  /** Restarts one server, or all that are up, as at the end of a migration from Apache ZooKeeper. */
  #restartFromApacheFiles(): boolean {
    const rng = this.#incidentRng;
    const chosen = rng.chance(0.5) ? this.#servers : [rng.pick(this.#servers)];
    const servers = chosen.filter(({ isUp }) => isUp);
    // The voters confirm a new cluster ID without the observers, and refuse one that returns with the old ID.
    if (chosen.length > 1 || this.#leavesQuorumWithoutId(servers)) {
      for (const observer of this.#servers.slice(this.#swarm.servers)) {
        if (!observer.isUp) observer.machine.disk.setContent(CLUSTER_ID_PATH, null);
        else if (!servers.includes(observer)) servers.push(observer);
      }
    }
    for (const server of servers) this.#kill(server);
    void this.#apacheFiles.rewrite(servers);
    return servers.length > 0;
  }

  /** Whether a quorum has no cluster ID once these servers have lost theirs. Such a quorum creates a new ID. */
  #leavesQuorumWithoutId(servers: readonly ServerNode[]): boolean {
    const voters = this.#servers.slice(0, this.#swarm.servers);
    const withId = voters.filter(
      (voter) => !servers.includes(voter) && voter.machine.disk.contents().has(CLUSTER_ID_PATH),
    );
    return withId.length < voters.length / 2;
  }

  #onServer(act: (server: ServerNode) => void): boolean {
    const server = this.#rng.pick(this.#servers);
    if (server.isDown) return false;
    act(server);
    return true;
  }

  #startLater(server: ServerNode): void {
    this.#sim.loop.after(this.#durationMs(100, 5000), null, () => server.start());
  }

  #powerOff(server: ServerNode, reason: string): void {
    this.#traceFault(server.name, reason);
    server.powerOff();
    server.machine.disk.crashPoint = null;
    this.#startLater(server);
  }

  /** @param files Only operations on these files count. Default: all. */
  #setCrashPoint(server: ServerNode, maxOperations = MAX_OPERATIONS_BEFORE_CRASH, files = /./): void {
    const { disk } = server.machine;
    const operationsLeft = this.#rng.int(maxOperations);
    const after = this.#rng.chance(0.5);
    this.#traceFault(
      server.name,
      `the power will fail ${after ? "after" : "before"} disk operation ${operationsLeft} from now`,
    );
    disk.crashPoint = {
      operationsLeft,
      after,
      matches: (_operation, path) => files.test(path),
      crash: () => this.#powerOff(server, "power failure at the scheduled crash point"),
    };
  }

  #kill(server: ServerNode): void {
    this.#traceFault(server.name, "is killed");
    server.kill();
    this.#startLater(server);
  }

  #restart(server: ServerNode): void {
    this.#traceFault(server.name, "is asked to stop");
    server.stop();
  }

  #freeze(machine: Machine): boolean {
    if (!machine.isRunning || machine.process.frozen) return false;
    const ms = this.#rng.pick([this.#durationMs(10, 300), this.#durationMs(500, 8000)]);
    this.#traceFault(machine.name, `is paused for ${ms} ms`);
    machine.freeze();
    this.#revertAfter(ms, () => machine.thaw());
    return true;
  }

  /** Slows down all syncs, or makes snapshots very slow, as with a large tree. */
  #slowDisk(server: ServerNode): void {
    const ms = this.#durationMs(500, 5000);
    const worstMs = this.#rng.pick([100, 1000, 4000]) * this.#swarm.pace;
    const snapshotMs = this.#rng.chance(0.5) ? this.#rng.pick([1000, 8000]) * this.#swarm.pace : 0;
    const message = snapshotMs > 0 ? `snapshots take ${snapshotMs} ms` : `syncs take up to ${worstMs} ms`;
    this.#traceFault(server.name, `${message}, for ${ms} ms`);
    const rng = this.#sim.rng("disk");
    const { fromMs, toMs } = this.#swarm.syncMs;
    server.machine.disk.latencyMs = (operation, path) => {
      if (operation !== "datasync") return 0;
      if (snapshotMs === 0) return rng.ms(0, worstMs);
      return SNAPSHOT_FILE.test(path) ? snapshotMs : rng.ms(fromMs, toMs);
    };
    this.#revertAfter(ms, () => this.#resetDisk(server.machine));
  }

  /**
   * Requests a membership change. In half of the cases it also stalls one server's membership files and sends bursts of
   * writes, because a reconfiguration is most fragile while one server is still writing the new membership and the
   * others commit without that server.
   */
  #changeMembers(): boolean {
    const isUnderLoad = this.#applicationFaultRng.chance(0.5);
    this.#operator.change(() => {
      if (!this.#active || !isUnderLoad) return;
      this.#slowFile(this.#applicationFaultRng.pick(this.#servers), MEMBERSHIP_FILES);
      for (let burst = 1; burst <= BURSTS; burst++) {
        this.#sim.loop.after(burst * (this.#swarm.latencyMs.toMs + this.#swarm.syncMs.toMs), null, () => {
          if (this.#active) this.#applicationFaultRng.pick(this.#clients).burst?.();
        });
      }
    });
    return true;
  }

  /**
   * Damages one file of a server. Unlike the other faults, this method updates the fault count itself, because it
   * learns only asynchronously whether a file was damaged.
   */
  async #damageFile(): Promise<void> {
    const injected = await this.#storageFaults.inject();
    if (injected === null) return;
    const { server, isNewestLog } = injected;
    this.counts.damagedFile = (this.counts.damagedFile ?? 0) + 1;
    if (this.#swarm.faults.aimedFault !== undefined) this.#setCrashPoint(server, AIMED_OPERATIONS, REPAIR_FILES);
    // Most damage is detected only at the next start, so the server is often killed now. It is always killed if its
    // newest log was damaged: once that log has grown, the operator can no longer restore the original file.
    if (!server.isDown && (isNewestLog || this.#applicationFaultRng.chance(0.5))) this.#kill(server);
  }

  #slowFile({ name, machine }: ServerNode, files: RegExp): boolean {
    const rng = this.#sim.rng("files");
    const { pace } = this.#swarm;
    const chance = rng.pick([0.2, 1, 1]);
    const worstMs = rng.pick([100, 300, 1000]) * pace;
    const ms = rng.ms(1000 * pace, 10_000 * pace);
    this.#traceFault(name, `operations on ${files} stall for up to ${worstMs} ms with chance ${chance}, for ${ms} ms`);
    const stallMs = (operation: DiskOperation, path: string): number =>
      operation !== "read" && files.test(path) && rng.chance(chance) ? rng.ms(0, worstMs) : 0;
    machine.disk.stallMs = stallMs;
    this.#revertAfter(ms, () => {
      if (machine.disk.stallMs === stallMs) machine.disk.stallMs = () => 0;
    });
    return true;
  }

  #failingDisk(server: ServerNode): void {
    const ms = this.#durationMs(1, 2000);
    const chance = this.#rng.pick([0.02, 0.2, 1]);
    const operations = this.#rng.chance(0.5) ? WRITE_OPERATIONS : [this.#rng.pick(WRITE_OPERATIONS)];
    this.#traceFault(server.name, `${operations.join(", ")} fail with chance ${chance}, for ${ms} ms`);
    const rng = this.#sim.rng("disk");
    server.machine.disk.fault = (operation) => {
      if (!operations.includes(operation) || !rng.chance(chance)) return null;
      server.allowErrors();
      return "EIO";
    };
    this.#revertAfter(ms, () => this.#resetDisk(server.machine));
  }

  #fullDisk(server: ServerNode): void {
    const ms = this.#durationMs(100, 5000);
    const leftBytes = this.#rng.pick([0, 100, 5000]);
    const { disk } = server.machine;
    this.#traceFault(server.name, `its disk has only ${leftBytes} bytes free, for ${ms} ms`);
    server.allowErrors();
    disk.capacityBytes = disk.usedBytes + leftBytes;
    this.#revertAfter(ms, () => this.#resetDisk(server.machine));
  }

  #machines(): Machine[] {
    return [...this.#servers, ...this.#clients].map(({ machine }) => machine);
  }

  /** Picks a server and any other machine. Clients do not talk to each other. */
  #pair(): [Machine, Machine] {
    const server = this.#rng.pick(this.#servers).machine;
    const other = this.#rng.pick(this.#machines().filter((machine) => machine !== server));
    return this.#rng.chance(0.5) ? [server, other] : [other, server];
  }

  #oneWayPartition(): boolean {
    const [from, to] = this.#pair();
    const ms = this.#durationMs(50, 8000);
    this.#traceFault(from.name, `cannot send to ${to.name}, for ${ms} ms`);
    this.#sim.network.partition(from, to);
    this.#revertAfter(ms, () => this.#sim.network.heal(from, to));
    return true;
  }

  #isolate(machine: Machine): boolean {
    const ms = this.#durationMs(100, 10_000);
    this.#traceFault(machine.name, `is partitioned from all other machines, for ${ms} ms`);
    return this.#partition([machine], ms);
  }

  #partitionZone(): boolean {
    const rng = this.#sim.rng("zones");
    const count = Math.max(1, Math.floor(this.#swarm.servers / 2));
    const servers = new Set(Array.from({ length: count }, () => rng.pick(this.#servers)));
    const zone = [...servers, ...this.#clients.filter(() => rng.chance(2 / 3))].map(({ machine }) => machine);
    const { tickTimeMs, sessionTimeoutMs } = this.#swarm;
    const ms = rng.ms(rng.pick([tickTimeMs, sessionTimeoutMs]), 2 * sessionTimeoutMs);
    this.#traceFault("-", `the zone of ${zone.map(({ name }) => name).join(" ")} is partitioned, for ${ms} ms`);
    return this.#partition(zone, ms);
  }

  /** Partitions these machines from all others for `ms`. */
  #partition(machines: readonly Machine[], ms: number): boolean {
    const others = this.#machines().filter((other) => !machines.includes(other));
    const pairs = machines.flatMap((machine) => others.map((other) => [machine, other] as const));
    const { network } = this.#sim;
    for (const [machine, other] of pairs) {
      network.partition(machine, other);
      network.partition(other, machine);
    }
    this.#revertAfter(ms, () => {
      for (const [machine, other] of pairs) {
        network.heal(machine, other);
        network.heal(other, machine);
      }
    });
    return true;
  }

  #reset(): boolean {
    const [a, b] = this.#pair();
    const count = this.#sim.network.reset(a, b);
    if (count > 0) this.#traceFault(a.name, `${count} connections with ${b.name} are reset`);
    return count > 0;
  }

  #forgetConnections(): boolean {
    const count = this.#sim.network.forgetIdleConnections(this.#swarm.tickTimeMs, ELECTION_PORT);
    if (count > 0) this.#traceFault("-", `a firewall forgets ${count} idle election connections`);
    return count > 0;
  }

  #slowNetwork(): boolean {
    const ms = this.#durationMs(500, 4000);
    const toMs = this.#rng.pick([50, 500, 2000]) * this.#swarm.pace;
    this.#traceFault("-", `network latency is up to ${toMs} ms, for ${ms} ms`);
    this.#sim.network.latency = { fromMs: 0, toMs };
    this.#revertAfter(ms, () => {
      this.#sim.network.latency = this.#swarm.latencyMs;
    });
    return true;
  }

  #jumpWallClock(server: ServerNode): void {
    const byMs = this.#rng.pick([-86_400_000, -5000, -1, 1, 5000, 3_600_000]);
    this.#traceFault(server.name, `its wall clock jumps by ${byMs} ms`);
    server.machine.clock.jumpWall(byMs);
  }

  #injectError(server: ServerNode): boolean {
    if (server.isDown) return false;
    const clockReads = 1 + this.#applicationFaultRng.int(this.#applicationFaultRng.pick([10, 100, 1000]));
    this.#traceFault(server.name, `will throw an injected error on clock read number ${clockReads}`);
    server.injectError(clockReads, EXITS_WITHIN_MS);
    return true;
  }

  /**
   * Duplicates a client's session. The duplicate soon reconnects to another server while its requests are still in
   * flight, and reuses their xids.
   */
  #duplicateSession({ name, sessionId }: WorkloadClient, server: ServerNode): boolean {
    if (sessionId === 0n || !server.isUp) return false;
    const firstXid = 1 + this.#applicationFaultRng.int(this.#applicationFaultRng.pick(FIRST_XID_BOUNDS));
    const next = this.#applicationFaultRng.pick(this.#servers);
    const { latencyMs, syncMs } = this.#swarm;
    this.#connectDuplicate({ name, sessionId, firstXid }, server);
    this.#sim.loop.after(this.#applicationFaultRng.ms(0, 2 * latencyMs.toMs + syncMs.toMs), null, () => {
      if (this.#active && next.isUp) this.#connectDuplicate({ name, sessionId, firstXid }, next);
    });
    return true;
  }

  #connectDuplicate(client: { name: string; sessionId: bigint; firstXid: number }, server: ServerNode): void {
    const { duplicates } = this;
    const duplicate = new DuplicateSession({
      sim: this.#sim,
      rng: this.#applicationFaultRng,
      number: duplicates.length + 1,
      host: server.machine.address,
      sessionId: client.sessionId,
      timeoutMs: this.#swarm.sessionTimeoutMs,
      firstXid: client.firstXid,
    });
    duplicates.push(duplicate);
    this.#traceFault(client.name, `${duplicate.name} duplicates its session on ${server.name}`);
    this.#revertAfter(this.#applicationFaultRng.ms(10, 2000 * this.#swarm.pace), () => duplicate.end());
  }

  #killClient(): boolean {
    const client = this.#rng.pick(this.#clients);
    if (!client.machine.isRunning) return false;
    this.#traceFault(client.name, "is killed");
    client.kill();
    this.#sim.loop.after(this.#durationMs(0, 3000), null, () => {
      if (!client.machine.isRunning) client.start();
    });
    return true;
  }
}
