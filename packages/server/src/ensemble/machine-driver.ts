import { Fifo, InvariantError } from "@vivarium/core/base";
import { ProtocolError } from "@vivarium/core/jute";
import type { Clock, Timer } from "@vivarium/core/runtime";
import type { StepKind } from "../tree/index.ts";

/** A state machine without I/O: it takes an input and the current time, and returns its outputs as data. */
export interface Machine<Input, Output> {
  step(input: Input, nowMs: number): Output[];
  /** The time of the next tick that the machine needs, in monotonic milliseconds; Infinity if it needs none. */
  readonly deadlineMs: number;
}

/**
 * Runs a synchronous state machine. It feeds the inputs in order, executes all outputs of one input before the next
 * input, and sets a timer for the machine's deadline. Inputs that result from executing an output are queued.
 *
 * Postponing a deadline is free: the timer for the earlier deadline checks again when it fires.
 *
 * The state machine and `perform` must handle invalid input from peers and clients without throwing. If either throws,
 * the driver stops and the server shuts down.
 */
export class MachineDriver<Input, Output> {
  readonly #machine: Machine<Input, Output>;
  readonly #clock: Clock;
  readonly #perform: (output: Output) => void;
  readonly #tick: Input;
  /**
   * Called once after all inputs of an event-loop turn have been processed, so that the output can be flushed as a
   * batch.
   */
  readonly #onIdle: (() => void) | undefined;
  #isIdleCallbackScheduled = false;
  readonly #copyInput: (input: Input) => Input;
  readonly #inputs = new Fifo<Input>();
  /** Inputs from `inputFirst`, which are processed in order before all other queued inputs. */
  readonly #priorityInputs = new Fifo<Input>();
  #isRunning = false;
  #isStopped = false;
  /** True if `interrupt` was called from a transaction since the timer last fired. */
  #wasInterrupted = false;
  #timer: Timer | null = null;
  #timerMs = Number.POSITIVE_INFINITY;

  constructor(options: {
    machine: Machine<Input, Output>;
    clock: Clock;
    tick: Input;
    perform: (output: Output) => void;
    onIdle?: () => void;
    /** Copies the borrowed buffers of an input. Called only for an input that cannot be processed at once. */
    copyInput?: (input: Input) => Input;
  }) {
    this.#machine = options.machine;
    this.#clock = options.clock;
    this.#perform = options.perform;
    this.#tick = options.tick;
    this.#onIdle = options.onIdle;
    this.#copyInput = options.copyInput ?? ((input) => input);
  }

  /** Whether the driver is idle, in which case `input` processes an input and all its effects before it returns. */
  get isIdle(): boolean {
    return !this.#isRunning;
  }

  /** The last input that waits in the queue, if any. The caller may still add to it. */
  get lastQueued(): Input | undefined {
    return this.#inputs.last();
  }

  input(input: Input): void {
    if (this.#isStopped) return;
    this.#inputs.push(this.#isRunning ? this.#copyInput(input) : input);
    this.#run();
  }

  /** Queues an input ahead of all normal inputs, for a state change that those inputs must see. */
  inputFirst(input: Input): void {
    if (this.#isStopped) return;
    this.#priorityInputs.push(input);
    this.#run();
  }

  /**
   * Processes an input at once, even in the middle of executing an output, which may be a long synchronous operation.
   * Its outputs overtake those that wait. Use it only for an input that needs no earlier tick and whose outputs
   * are valid in any order, such as a heartbeat.
   */
  interrupt(input: Input, kind: StepKind): void {
    if (kind === "transaction") this.#wasInterrupted = true;
    if (!this.#isStopped) this.#step(input);
  }

  /** Stops feeding inputs and executing outputs. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #next(): Input | undefined {
    if (this.#isStopped) return undefined;
    return this.#priorityInputs.shift() ?? this.#inputs.shift();
  }

  #run(): void {
    if (this.#isRunning || this.#isStopped) return;
    this.#isRunning = true;
    try {
      this.#processInputs();
    } catch (error) {
      this.stop();
      // Rethrow a ProtocolError as an internal error. The caller may be reading from a peer, and would otherwise blame
      // that peer for malformed input.
      throw error instanceof ProtocolError
        ? new InvariantError(`unexpected protocol error in a state machine: ${error.message}`)
        : error;
    }
    this.#isRunning = false;
    if (this.#isStopped) return;
    this.#schedule();
    this.#scheduleIdleCallback();
  }

  #processInputs(): void {
    for (let input = this.#next(); input !== undefined; input = this.#next()) this.#step(input);
  }

  #step(input: Input): void {
    for (const output of this.#machine.step(input, this.#clock.monotonicMs())) {
      if (this.#isStopped) break;
      this.#perform(output);
    }
  }

  #scheduleIdleCallback(): void {
    const onIdle = this.#onIdle;
    if (onIdle === undefined || this.#isIdleCallbackScheduled) return;
    this.#isIdleCallbackScheduled = true;
    this.#clock.defer(() => {
      this.#isIdleCallbackScheduled = false;
      if (!this.#isStopped) onIdle();
    });
  }

  #schedule(): void {
    const { deadlineMs } = this.#machine;
    if (deadlineMs >= this.#timerMs) return;
    this.#timer?.cancel();
    this.#timerMs = deadlineMs;
    const delayMs = Math.max(0, deadlineMs - this.#clock.monotonicMs());
    this.#timer = this.#clock.setTimer(delayMs, () => this.#onDeadline());
  }

  /**
   * Defers the tick until the sockets have been read. After the process was busy or paused, timers fire before I/O, and
   * a peer whose packets are waiting to be read must not time out. If another long operation runs between that read
   * and the tick, the sockets are read again.
   */
  #onDeadline(): void {
    this.#wasInterrupted = false;
    this.#clock.defer(() => {
      if (this.#isStopped) return;
      if (this.#wasInterrupted) return this.#onDeadline();
      this.#timerMs = Number.POSITIVE_INFINITY;
      if (this.#clock.monotonicMs() >= this.#machine.deadlineMs) this.input(this.#tick);
      else this.#schedule();
    });
  }
}
