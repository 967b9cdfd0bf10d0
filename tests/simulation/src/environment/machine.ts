import type { Network } from "@vivarium/core/runtime";
import { type EventLoop, Process } from "./event-loop.ts";
import { MachineClock } from "./machine-clock.ts";
import { SimDisk } from "./sim-disk.ts";
import type { SimNetwork } from "./sim-network.ts";
import type { Simulation } from "./simulation.ts";

export interface MachineOptions {
  /** The machine's name in traces, such as "s1" for a server or "c2" for a client. */
  name: string;
  address: string;
  /** The speed of its clock. 1 means no drift. */
  clockRate: number;
}

/**
 * A simulated machine: an address, a clock, a disk, and at most one process. The process does all I/O through the
 * machine's clock, disk and network, and receives all input as tasks.
 *
 * `boot` starts a process. `kill` ends it and leaves the disk unchanged. `powerOff` also loses some of the unsynced
 * data.
 */
export class Machine {
  readonly name: string;
  readonly address: string;
  readonly clock: MachineClock;
  readonly disk: SimDisk;
  readonly network: Network;
  readonly #loop: EventLoop;
  readonly #net: SimNetwork;
  /** The current process. While none is running, this is a dead process, so that its tasks are dropped. */
  process = new Process("nothing");
  /** Whether the machine is powered on. Without power it does not respond at all, not even to refuse a connection. */
  hasPower = false;
  #boots = 0;

  constructor(sim: Simulation, { name, address, clockRate }: MachineOptions) {
    this.name = name;
    this.address = address;
    this.process.alive = false;
    this.#loop = sim.loop;
    this.#net = sim.network;
    this.clock = new MachineClock(this, sim.loop, clockRate);
    this.disk = new SimDisk(this, sim);
    this.network = this.#net.attach(this);
  }

  get isRunning(): boolean {
    return this.process.alive;
  }

  /** Starts a process, which owns all I/O on this machine from now on. */
  boot(): Process {
    if (this.isRunning) throw new Error(`${this.name} is already running`);
    this.#boots++;
    this.hasPower = true;
    this.process = new Process(`${this.name}#${this.#boots}`);
    return this.process;
  }

  /** Ends the process. The operating system resets its connections. */
  kill(): void {
    this.#end();
    this.disk.kill();
    this.#net.closeAll(this);
  }

  /** Cuts the power. Peers are not notified, and unsynced data may be lost. */
  powerOff(): void {
    this.#end();
    this.hasPower = false;
    this.disk.crash();
    this.#net.dropAllSilently(this);
  }

  #end(): void {
    this.process.alive = false;
    this.process.deferredTasks.length = 0;
  }

  freeze(): void {
    this.process.frozen = true;
  }

  thaw(): void {
    if (this.process.frozen) this.#loop.thaw(this.process);
  }
}
