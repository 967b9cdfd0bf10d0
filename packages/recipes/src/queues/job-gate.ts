import type { Clock, Timer } from "@vivarium/client";

/** One job's place at a {@link JobGate}. */
export interface GateTicket {
  /** Resolves with true when the job may start, or with false if the gate refuses it or it has left. */
  readonly isAdmitted: Promise<boolean>;
  /** Ends the job or its wait. It is safe to call repeatedly. */
  leave(): void;
}

/** What a gate does when running jobs have blocked the first waiting job for `timeoutMs`. */
interface TimeoutPolicy {
  readonly timeoutMs: number;
  /**
   * - "admit": the running jobs no longer count, so no wait is unlimited.
   * - "refuse": exclusive jobs are refused until the running jobs have ended, so that the others can continue. An
   *   exclusive job that is running blocks all others for as long as it takes.
   */
  readonly onTimeout: "admit" | "refuse";
}

interface Job {
  readonly isExclusive: boolean;
  readonly decide: (isAdmitted: boolean) => void;
}

/** After each refusal the timeout grows by this factor, so that a stream of long jobs cannot starve an exclusive one. */
const TIMEOUT_GROWTH = 4;

/** Admits jobs in FIFO order: any number of shared jobs together, or one exclusive job. */
export class JobGate {
  readonly #clock: Clock;
  readonly #policy: TimeoutPolicy;
  readonly #waiting = new Set<Job>();
  readonly #running = new Set<Job>();
  /** The running jobs that have caused a refusal. */
  #overdue = new Set<Job>();
  #timeoutMs: number;
  /** Set while a job is waiting. */
  #timer: Timer | undefined;

  constructor(clock: Clock, policy: TimeoutPolicy) {
    this.#clock = clock;
    this.#policy = policy;
    this.#timeoutMs = policy.timeoutMs;
  }

  enter(isExclusive: boolean): GateTicket {
    let decide: Job["decide"] = () => undefined;
    const isAdmitted = new Promise<boolean>((resolve) => {
      decide = resolve;
    });
    const job = { isExclusive, decide };
    this.#waiting.add(job);
    this.#admit();
    return { isAdmitted, leave: () => this.#leave(job) };
  }

  #leave(job: Job): void {
    for (const jobs of [this.#waiting, this.#running, this.#overdue]) jobs.delete(job);
    job.decide(false);
    this.#admit();
  }

  #admit(): void {
    for (const job of this.#waiting) {
      const isRefused = job.isExclusive && this.#overdue.size > 0;
      if (!isRefused && this.#isBlocked(job)) {
        this.#timer ??= this.#clock.setTimer(this.#timeoutMs, () => this.#onTimeout());
        return;
      }
      this.#stopTimer();
      this.#waiting.delete(job);
      job.decide(!isRefused);
      if (isRefused) continue;
      this.#running.add(job);
      if (job.isExclusive) this.#timeoutMs = this.#policy.timeoutMs;
    }
    this.#stopTimer();
  }

  #isBlocked({ isExclusive }: Job): boolean {
    return isExclusive ? this.#running.size > 0 : this.#isExclusiveRunning();
  }

  #isExclusiveRunning(): boolean {
    const [first] = this.#running;
    return first?.isExclusive === true;
  }

  #onTimeout(): void {
    this.#timer = undefined;
    if (this.#policy.onTimeout === "admit") {
      this.#running.clear();
    } else if (!this.#isExclusiveRunning()) {
      this.#overdue = new Set(this.#running);
      this.#timeoutMs *= TIMEOUT_GROWTH;
    }
    this.#admit();
  }

  #stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
