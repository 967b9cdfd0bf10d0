export interface Step {
  readonly suite: string;
  readonly round: number;
  readonly name: string;
}

const formatDuration = (ms: number) =>
  `${Math.floor(ms / 60_000)}:${String(Math.floor(ms / 1000) % 60).padStart(2, "0")}`;
const BAR = 20;

/** Tracks the progress of a benchmark run and estimates the remaining time from the completed steps. */
export class Progress {
  readonly #steps: readonly Step[];
  readonly #nowMs: () => number;
  readonly #startMs: number;
  /** The most recent duration of each kind of step. */
  readonly #tookMs = new Map<string, number>();
  #stepStartMs: number;
  #stepIndex = 0;

  constructor(steps: readonly Step[], nowMs: () => number = () => performance.now()) {
    this.#steps = steps;
    this.#nowMs = nowMs;
    this.#startMs = this.#stepStartMs = nowMs();
  }

  /** Completes the current step. */
  next(): void {
    const step = this.#steps[this.#stepIndex];
    const nowMs = this.#nowMs();
    if (step !== undefined) this.#tookMs.set(kindOf(step), nowMs - this.#stepStartMs);
    this.#stepStartMs = nowMs;
    this.#stepIndex++;
  }

  /** Formats the progress line. */
  line(status: string): string {
    const step = this.#steps[this.#stepIndex];
    const fraction = this.#stepIndex / this.#steps.length;
    const filled = Math.round(fraction * BAR);
    const bar = `${"█".repeat(filled)}${"░".repeat(BAR - filled)}`;
    const where = step === undefined ? "" : `${step.suite}, round ${step.round}, ${step.name}: `;
    return `${bar} ${this.#stepIndex}/${this.#steps.length} ${formatDuration(this.#nowMs() - this.#startMs)}${this.#formatRemaining()}  ${where}${status}`;
  }

  /** Formats the remaining time. A kind of step that has not run yet is assumed to take the mean duration. */
  #formatRemaining(): string {
    const known = [...this.#tookMs.values()];
    if (known.length === 0) return "";
    const mean = known.reduce((sum, ms) => sum + ms, 0) / known.length;
    const rest = this.#steps.slice(this.#stepIndex).map((step) => this.#tookMs.get(kindOf(step)) ?? mean);
    const leftMs = rest.reduce((sum, ms) => sum + ms, 0) - (this.#nowMs() - this.#stepStartMs);
    return `, about ${formatDuration(Math.max(0, leftMs))} left`;
  }
}

const kindOf = ({ suite, name }: Step) => `${suite} ${name}`;
