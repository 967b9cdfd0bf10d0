/** The view that a clock, disk or network has of its machine. */
import type { Clock } from "@vivarium/core/runtime";
import type { Process } from "./event-loop.ts";

export interface MachineHandle {
  readonly name: string;
  readonly address: string;
  readonly clock: Clock;
  /** The current process, which owns newly scheduled tasks. */
  readonly process: Process;
  readonly isRunning: boolean;
  readonly hasPower: boolean;
  powerOff(): void;
}
