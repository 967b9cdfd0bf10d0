/**
 * Brings the faults about that the swarm has drawn, each kind in its own rhythm, and takes them all back when the world
 * is to be whole again.
 */
import type { DiskOperation } from "@vivarium/core/runtime";
import type { ServerNode } from "../ensemble/server-node.ts";
import type { Backups } from "../operations/backups.ts";
import { SessionDouble } from "../workload/session-double.ts";
import type { WorldClient } from "../workload/workload.ts";
import type { Dice } from "../world/dice.ts";
import type { Machine } from "../world/machine.ts";
import type { World } from "../world/world.ts";
import { FAULTS, type FaultKind, OUTER_FAULTS } from "./faults.ts";
import { Operator } from "./operator.ts";
import { StorageFaults } from "./storage-faults.ts";
import type { SwarmOptions } from "./swarm.ts";

export interface NemesisOptions {
  world: World;
  swarm: SwarmOptions;
  servers: readonly ServerNode[];
  clients: readonly WorldClient[];
  /** Null in a world without backups. */
  backups: Backups | null;
}

const CRASH_POINT_REACH = 60;
/** Clients have asked for so much at most when they are doubled: most have just begun, or are long at it. */
const XIDS = [1, 20, 400];
const WHOLE_FILE = /snapshot\./;
/** A server that has thrown is gone at once, or, before it serves, when its disk has done what it was asked for. */
const ENDS_WITHIN_MS = 10_000;
/** Bursts of writes that follow a membership change under load, about one commit apart. */
const BURSTS = 3;
const MEMBERSHIP_FILES = /^\/conf/;
/** Logs, snapshots, epoch files, membership files, and everything but logs and snapshots. */
const SLOW_FILES = [/\/log\./, /\/snapshot\./, /Epoch/, MEMBERSHIP_FILES, /^(?!.*\/(log|snapshot)\.)/];
const OUTER: ReadonlySet<FaultKind> = new Set(OUTER_FAULTS);
const WRITING: readonly DiskOperation[] = ["write", "datasync", "syncDirectory", "rename", "open"];

export class Nemesis {
  readonly #world: World;
  readonly #swarm: SwarmOptions;
  readonly #servers: readonly ServerNode[];
  readonly #clients: readonly WorldClient[];
  readonly #dice: Dice;
  /** For what programs do themselves. */
  readonly #inner: Dice;
  /** What takes back the faults that last. */
  readonly #undo = new Set<() => void>();
  readonly #operator: Operator;
  readonly #storageFaults: StorageFaults;
  readonly #backups: Backups | null;
  #active = false;
  /** Who spoke for the sessions of clients. */
  readonly doubles: SessionDouble[] = [];
  readonly counts: Partial<Record<FaultKind, number>> = {};

  constructor({ world, swarm, servers, clients, backups }: NemesisOptions) {
    this.#world = world;
    this.#swarm = swarm;
    this.#servers = servers;
    this.#clients = clients;
    this.#dice = world.dice("crash");
    this.#inner = world.dice("inner");
    this.#operator = new Operator(world, servers);
    this.#storageFaults = new StorageFaults(world, servers, swarm.servers);
    this.#backups = backups;
  }

  /** The world as it is without faults. */
  settle(): void {
    const { network } = this.#world;
    network.latency = this.#swarm.latencyMs;
    for (const { machine } of this.#servers) {
      this.#settleDisk(machine);
      machine.clock.mend();
    }
  }

  #settleDisk({ disk }: Machine): void {
    const dice = this.#world.dice("disk");
    const { fromMs, toMs } = this.#swarm.syncMs;
    disk.latencyMs = (operation) => (operation === "datasync" ? dice.ms(fromMs, toMs) : 0);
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
  }

  /** No more faults; those that last end now, and what is down starts. */
  end(): void {
    this.#active = false;
    for (const undo of [...this.#undo]) undo();
    this.#operator.leave();
    this.settle();
    for (const server of this.#servers) server.start();
    for (const client of this.#clients) if (!client.machine.runs) client.start();
  }

  #schedule(kind: FaultKind, meanMs: number): void {
    const dice = OUTER.has(kind) ? this.#dice : this.#inner;
    this.#world.loop.after(dice.waitMs(meanMs), null, () => {
      if (!this.#active) return;
      if (this.#strike(kind)) this.counts[kind] = (this.counts[kind] ?? 0) + 1;
      this.#schedule(kind, meanMs);
    });
  }

  #note(who: string, what: string): void {
    this.#world.trace.add(who, "fault", what);
  }

  /** How long something lasts that takes a while. */
  #lastsMs(fromMs: number, toMs: number): number {
    const { pace } = this.#swarm;
    return this.#dice.ms(fromMs * pace, toMs * pace);
  }

  /** Undone after a while, or when all is to be whole. */
  #lasting(ms: number, undo: () => void): void {
    const once = (): void => {
      if (this.#undo.delete(once)) undo();
    };
    this.#undo.add(once);
    this.#world.loop.after(ms, null, once);
  }

  /** False: there was nobody to strike. */
  #strike(kind: FaultKind): boolean {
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
        return this.#freeze(this.#dice.pick([...this.#servers, ...this.#clients]).machine);
      case "slowDisk":
        return this.#onServer((server) => this.#slowDisk(server));
      case "failingDisk":
        return this.#onServer((server) => this.#failingDisk(server));
      case "fullDisk":
        return this.#onServer((server) => this.#fullDisk(server));
      case "oneWayCut":
        return this.#oneWayCut();
      case "isolation":
        return this.#isolate(this.#dice.pick([...this.#servers, ...this.#clients]).machine);
      case "reset":
        return this.#reset();
      case "slowNetwork":
        return this.#slowNetwork();
      case "wallJump":
        return this.#onServer((server) => this.#jump(server));
      case "clientKill":
        return this.#killClient();
      case "memberChange":
        return this.#changeMembers();
      case "slowFile":
        return this.#slowFile(this.#inner.pick(this.#servers), this.#inner.pick(SLOW_FILES));
      case "purge":
        return this.#inner.pick(this.#servers).purge();
      case "damagedFile":
        void this.#damageFile();
        return false;
      case "backup":
        return this.#backups?.takeOne() === true;
      case "ownFault":
        return this.#plantFault(this.#inner.pick(this.#servers));
      case "doubledSession":
        return this.#doubleSession(this.#inner.pick(this.#clients), this.#inner.pick(this.#servers));
    }
  }

  #onServer(act: (server: ServerNode) => void): boolean {
    const server = this.#dice.pick(this.#servers);
    if (server.isDown) return false;
    act(server);
    return true;
  }

  #startLater(server: ServerNode): void {
    this.#world.loop.after(this.#lastsMs(100, 5000), null, () => server.start());
  }

  #powerOff(server: ServerNode, why: string): void {
    this.#note(server.name, why);
    server.powerOff();
    server.machine.disk.crashPoint = null;
    this.#startLater(server);
  }

  #setCrashPoint(server: ServerNode): void {
    const { disk } = server.machine;
    const operationsLeft = this.#dice.int(CRASH_POINT_REACH);
    const after = this.#dice.chance(0.5);
    this.#note(
      server.name,
      `the power will fail ${after ? "after" : "before"} disk operation ${operationsLeft} from now`,
    );
    disk.crashPoint = {
      operationsLeft,
      after,
      crash: () => this.#powerOff(server, "the power fails at its disk operation"),
    };
  }

  #kill(server: ServerNode): void {
    this.#note(server.name, "is killed");
    server.kill();
    this.#startLater(server);
  }

  #restart(server: ServerNode): void {
    this.#note(server.name, "is asked to stop");
    server.stop();
  }

  #freeze(machine: Machine): boolean {
    if (!machine.runs || machine.process.frozen) return false;
    const ms = this.#dice.pick([this.#lastsMs(10, 300), this.#lastsMs(500, 8000)]);
    this.#note(machine.name, `stands still for ${ms} ms`);
    machine.freeze();
    this.#lasting(ms, () => machine.thaw());
    return true;
  }

  /** Syncs of everything take a while, or writing a whole file takes very long: a snapshot of a large tree. */
  #slowDisk(server: ServerNode): void {
    const ms = this.#lastsMs(500, 5000);
    const worstMs = this.#dice.pick([100, 1000, 4000]) * this.#swarm.pace;
    const snapshotMs = this.#dice.chance(0.5) ? this.#dice.pick([1000, 8000]) * this.#swarm.pace : 0;
    const what = snapshotMs > 0 ? `snapshots take ${snapshotMs} ms` : `syncs take up to ${worstMs} ms`;
    this.#note(server.name, `${what}, for ${ms} ms`);
    const dice = this.#world.dice("disk");
    const { fromMs, toMs } = this.#swarm.syncMs;
    server.machine.disk.latencyMs = (operation, path) => {
      if (operation !== "datasync") return 0;
      if (snapshotMs === 0) return dice.ms(0, worstMs);
      return WHOLE_FILE.test(path) ? snapshotMs : dice.ms(fromMs, toMs);
    };
    this.#lasting(ms, () => this.#settleDisk(server.machine));
  }

  /** A change is at its most delicate while one server still writes the new membership and the others commit without it. */
  #changeMembers(): boolean {
    const isUnderLoad = this.#inner.chance(0.5);
    this.#operator.change(() => {
      if (!this.#active || !isUnderLoad) return;
      this.#slowFile(this.#inner.pick(this.#servers), MEMBERSHIP_FILES);
      for (let burst = 1; burst <= BURSTS; burst++) {
        this.#world.loop.after(burst * (this.#swarm.latencyMs.toMs + this.#swarm.syncMs.toMs), null, () => {
          if (this.#active) this.#inner.pick(this.#clients).burst?.();
        });
      }
    });
    return true;
  }

  /** Counts itself, because it only learns asynchronously whether it struck. */
  async #damageFile(): Promise<void> {
    const struck = await this.#storageFaults.strike();
    if (struck === null) return;
    const { server, isNewestLog } = struck;
    this.counts.damagedFile = (this.counts.damagedFile ?? 0) + 1;
    // Most damage stays unnoticed until the next start. A log that grows further could not be put back by the operator.
    if (!server.isDown && (isNewestLog || this.#inner.chance(0.5))) this.#kill(server);
  }

  #slowFile({ name, machine }: ServerNode, files: RegExp): boolean {
    const dice = this.#world.dice("files");
    const { pace } = this.#swarm;
    const chance = dice.pick([0.2, 1, 1]);
    const worstMs = dice.pick([100, 300, 1000]) * pace;
    const ms = dice.ms(1000 * pace, 10_000 * pace);
    this.#note(name, `operations on ${files} stall for up to ${worstMs} ms with chance ${chance}, for ${ms} ms`);
    const stallMs = (operation: DiskOperation, path: string): number =>
      operation !== "read" && files.test(path) && dice.chance(chance) ? dice.ms(0, worstMs) : 0;
    machine.disk.stallMs = stallMs;
    this.#lasting(ms, () => {
      if (machine.disk.stallMs === stallMs) machine.disk.stallMs = () => 0;
    });
    return true;
  }

  #failingDisk(server: ServerNode): void {
    const ms = this.#lastsMs(1, 2000);
    const chance = this.#dice.pick([0.02, 0.2, 1]);
    const operations = this.#dice.chance(0.5) ? WRITING : [this.#dice.pick(WRITING)];
    this.#note(server.name, `${operations.join(", ")} fail with chance ${chance}, for ${ms} ms`);
    const dice = this.#world.dice("disk");
    server.machine.disk.fault = (operation) => {
      if (!operations.includes(operation) || !dice.chance(chance)) return null;
      server.excuse();
      return "EIO";
    };
    this.#lasting(ms, () => this.#settleDisk(server.machine));
  }

  #fullDisk(server: ServerNode): void {
    const ms = this.#lastsMs(100, 5000);
    const leftBytes = this.#dice.pick([0, 100, 5000]);
    const { disk } = server.machine;
    this.#note(server.name, `its disk is full but for ${leftBytes} bytes, for ${ms} ms`);
    server.excuse();
    disk.capacityBytes = disk.usedBytes + leftBytes;
    this.#lasting(ms, () => this.#settleDisk(server.machine));
  }

  #machines(): Machine[] {
    return [...this.#servers, ...this.#clients].map(({ machine }) => machine);
  }

  /** Between a server and anybody: clients have nothing to say to each other. */
  #pair(): [Machine, Machine] {
    const server = this.#dice.pick(this.#servers).machine;
    const other = this.#dice.pick(this.#machines().filter((machine) => machine !== server));
    return this.#dice.chance(0.5) ? [server, other] : [other, server];
  }

  #oneWayCut(): boolean {
    const [from, to] = this.#pair();
    const ms = this.#lastsMs(50, 8000);
    this.#note(from.name, `nothing from here reaches ${to.name}, for ${ms} ms`);
    this.#world.network.cut(from, to);
    this.#lasting(ms, () => this.#world.network.heal(from, to));
    return true;
  }

  #isolate(machine: Machine): boolean {
    const ms = this.#lastsMs(100, 10_000);
    this.#note(machine.name, `is cut off from all others, for ${ms} ms`);
    const others = this.#machines().filter((other) => other !== machine);
    const { network } = this.#world;
    for (const other of others) {
      network.cut(machine, other);
      network.cut(other, machine);
    }
    this.#lasting(ms, () => {
      for (const other of others) {
        network.heal(machine, other);
        network.heal(other, machine);
      }
    });
    return true;
  }

  #reset(): boolean {
    const [a, b] = this.#pair();
    const count = this.#world.network.reset(a, b);
    if (count > 0) this.#note(a.name, `${count} connections with ${b.name} are reset`);
    return count > 0;
  }

  #slowNetwork(): boolean {
    const ms = this.#lastsMs(500, 4000);
    const toMs = this.#dice.pick([50, 500, 2000]) * this.#swarm.pace;
    this.#note("-", `everything travels up to ${toMs} ms, for ${ms} ms`);
    this.#world.network.latency = { fromMs: 0, toMs };
    this.#lasting(ms, () => {
      this.#world.network.latency = this.#swarm.latencyMs;
    });
    return true;
  }

  #jump(server: ServerNode): void {
    const byMs = this.#dice.pick([-86_400_000, -5000, -1, 1, 5000, 3_600_000]);
    this.#note(server.name, `its wall clock jumps by ${byMs} ms`);
    server.machine.clock.jumpWall(byMs);
  }

  #plantFault(server: ServerNode): boolean {
    if (server.isDown) return false;
    const looks = 1 + this.#inner.int(this.#inner.pick([10, 100, 1000]));
    this.#note(server.name, `its program will throw when it looks at its clock for the ${looks}th time`);
    server.plantFault(looks, ENDS_WITHIN_MS);
    return true;
  }

  /**
   * Its connection breaks at once, and it goes on at the next server while its requests are still on their way, under
   * the numbers that it has just used.
   */
  #doubleSession({ name, sessionId }: WorldClient, server: ServerNode): boolean {
    if (sessionId === 0n || !server.isUp) return false;
    const firstXid = 1 + this.#inner.int(this.#inner.pick(XIDS));
    const next = this.#inner.pick(this.#servers);
    const { latencyMs, syncMs } = this.#swarm;
    this.#speakFor({ name, sessionId, firstXid }, server);
    this.#world.loop.after(this.#inner.ms(0, 2 * latencyMs.toMs + syncMs.toMs), null, () => {
      if (this.#active && next.isUp) this.#speakFor({ name, sessionId, firstXid }, next);
    });
    return true;
  }

  #speakFor(client: { name: string; sessionId: bigint; firstXid: number }, server: ServerNode): void {
    const { doubles } = this;
    const double = new SessionDouble({
      world: this.#world,
      dice: this.#inner,
      number: doubles.length + 1,
      host: server.machine.address,
      sessionId: client.sessionId,
      timeoutMs: this.#swarm.sessionTimeoutMs,
      firstXid: client.firstXid,
    });
    doubles.push(double);
    this.#note(client.name, `${double.name} speaks for its session too, on ${server.name}`);
    this.#lasting(this.#inner.ms(10, 2000 * this.#swarm.pace), () => double.end());
  }

  #killClient(): boolean {
    const client = this.#dice.pick(this.#clients);
    if (!client.machine.runs) return false;
    this.#note(client.name, "is killed");
    client.kill();
    this.#world.loop.after(this.#lastsMs(0, 3000), null, () => {
      if (!client.machine.runs) client.start();
    });
    return true;
  }
}
