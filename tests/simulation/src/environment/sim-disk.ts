import { type DiskOperation, MemoryDisk } from "@vivarium/core/runtime";
import type { Process } from "./event-loop.ts";
import type { MachineHandle } from "./machine-handle.ts";
import type { Files } from "./offline-disk.ts";
import type { Simulation } from "./simulation.ts";

/**
 * A scheduled power failure. It lets `operationsLeft` disk operations complete, then occurs just before or just after
 * the next one.
 */
export interface CrashPoint {
  operationsLeft: number;
  after: boolean;
  crash: () => void;
  /** Selects the operations that count towards `operationsLeft`. Default: all. */
  matches?: (operation: DiskOperation, path: string) => boolean;
}

/**
 * A machine's disk: a MemoryDisk whose operations take time, belong to the calling process, and can trigger a power
 * failure. The code in faults/ decides which faults occur.
 */
export class SimDisk extends MemoryDisk {
  readonly #machine: MachineHandle;
  readonly #sim: Simulation;
  /** How long an operation takes, in milliseconds. */
  latencyMs: (operation: DiskOperation, path: string) => number = () => 0;
  /** Extra latency for individual operations that stall while the rest of the disk works. */
  stallMs: (operation: DiskOperation, path: string) => number = () => 0;
  crashPoint: CrashPoint | null = null;
  /** The number of operations performed. */
  operations = 0;
  syncs = 0;
  /** Called when a process asks for an operation. */
  onRequested: (operation: DiskOperation, path: string) => void = () => {};
  /** Called after each operation that succeeded. */
  onPerformed: (operation: DiskOperation, path: string) => void = () => {};
  /** The operations that wait for a hung disk; null while the disk responds. */
  #blocked: { readonly process: Process; readonly complete: () => void }[] | null = null;

  constructor(machine: MachineHandle, sim: Simulation) {
    super({ clock: machine.clock, random: sim.stream("disk") });
    this.#machine = machine;
    this.#sim = sim;
  }

  override perform<T>(operation: DiskOperation, path: string, act: () => T): Promise<T> {
    const { process } = this.#machine;
    const { loop } = this.#sim;
    this.onRequested(operation, path);
    return new Promise((resolve, reject) => {
      const complete = (): void => {
        if (this.#blocked !== null) return void this.#blocked.push({ process, complete });
        this.operations++;
        if (operation === "datasync") this.syncs++;
        if (this.#crashesHere(process, { operation, path, act })) return;
        const code = this.fault(operation, path);
        if (code !== null) return reject(failure(code, operation, path));
        try {
          resolve(act());
        } catch (error) {
          return reject(error);
        }
        this.onPerformed(operation, path);
      };
      // Even with zero latency, the result arrives asynchronously.
      loop.after(this.latencyMs(operation, path) + this.stallMs(operation, path), process, complete);
    });
  }

  /** Stops completing operations until `resume`, as a detached network volume does. Restarts do not end that. */
  override hang(): void {
    this.#blocked ??= [];
  }

  override resume(): void {
    const blocked = this.#blocked ?? [];
    this.#blocked = null;
    for (const { process, complete } of blocked) this.#sim.loop.after(0, process, complete);
  }

  /** Replaces all files whose paths match `scope` with those of `files` that match it, at once and durably. */
  replaceFiles(scope: RegExp, files: Files): void {
    for (const path of this.contents().keys()) if (scope.test(path)) this.setContent(path, null);
    for (const [path, content] of files) if (scope.test(path)) this.setContent(path, content);
  }

  /** Triggers the crash point if it is due. Returns true if the calling process is now dead. */
  #crashesHere(process: Process, at: { operation: DiskOperation; path: string; act: () => unknown }): boolean {
    const point = this.crashPoint;
    if (point === null || point.matches?.(at.operation, at.path) === false) return false;
    if (point.operationsLeft-- > 0) return false;
    this.crashPoint = null;
    if (point.after && succeeds(at.act)) this.onPerformed(at.operation, at.path);
    point.crash();
    return !process.alive;
  }
}

function succeeds(act: () => unknown): boolean {
  try {
    act();
    return true;
  } catch {
    // The process is about to die, so the error has no recipient.
    return false;
  }
}

function failure(code: string, operation: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${operation} '${path}'`), { code, path });
}
