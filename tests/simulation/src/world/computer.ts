/** What a machine's clock, disk and network know of the machine that they belong to. */
import type { Clock } from "@vivarium/core/runtime";
import type { Process } from "./event-loop.ts";

export interface Computer {
  readonly name: string;
  readonly address: string;
  readonly clock: Clock;
  /** What runs now; tasks belong to it. */
  readonly process: Process;
  readonly runs: boolean;
  readonly hasPower: boolean;
  powerOff(): void;
}
