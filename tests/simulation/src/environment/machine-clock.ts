import { unreachable } from "@vivarium/core/base";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { EventLoop, Process } from "./event-loop.ts";
import type { MachineHandle } from "./machine-handle.ts";

/** The initial wall-clock time. It is in 2024, so that traces and Stats show realistic timestamps. */
export const WALL_START_MS = 1_720_000_000_000;

/** The clock of one machine. It may drift, and its wall time may jump. */
export class MachineClock implements Clock {
  readonly #machine: MachineHandle;
  readonly #loop: EventLoop;
  readonly rate: number;
  #wallOffsetMs = WALL_START_MS;
  #hasWallJumped = false;
  #fault: { clockReads: number; readonly onThrow: () => void; readonly process: Process } | null = null;
  /** A lower bound for the clock, so that rounding never makes a timer appear to fire early. */
  #minReadingMs = 0;

  constructor(machine: MachineHandle, loop: EventLoop, rate: number) {
    this.#machine = machine;
    this.#loop = loop;
    this.rate = rate;
  }

  /** Makes the `clockReads`-th read of the monotonic clock throw, once. `onThrow` is called just before. */
  injectError(clockReads: number, onThrow: () => void): void {
    this.#fault = { clockReads, onThrow, process: this.#machine.process };
  }

  /** Whether a later read of the clock will throw. The simulator must then not call code that reads it. */
  get hasPendingError(): boolean {
    return this.#fault !== null;
  }

  /** Cancels an injected error that has not been thrown yet. */
  clearFault(): void {
    this.#fault = null;
  }

  #mayThrow(): void {
    const fault = this.#fault;
    if (fault === null || --fault.clockReads > 0) return;
    this.#fault = null;
    if (fault.process !== this.#machine.process) return;
    fault.onThrow();
    unreachable("an injected error");
  }

  monotonicMs(): number {
    if (this.#fault !== null) this.#mayThrow();
    return this.#localMs;
  }

  get #localMs(): number {
    return Math.max(this.#minReadingMs, this.#loop.nowMs * this.rate);
  }

  wallMs(): number {
    return Math.floor(this.#wallOffsetMs + this.#loop.nowMs * this.rate);
  }

  jumpWall(byMs: number): void {
    this.#wallOffsetMs += byMs;
    this.#hasWallJumped = true;
  }

  get hasWallJumped(): boolean {
    return this.#hasWallJumped;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const { process } = this.#machine;
    if (this.rate === 1) return this.#loop.after(Math.max(0, delayMs), process, callback);
    const localMs = this.#localMs + Math.max(0, delayMs);
    return this.#loop.schedule(localMs / this.rate, process, () => {
      this.#minReadingMs = Math.max(this.#minReadingMs, localMs);
      callback();
    });
  }

  defer(callback: () => void): void {
    this.#loop.after(0, this.#machine.process, callback);
  }
}
