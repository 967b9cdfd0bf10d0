import process from "node:process";
import type { Timer } from "@vivarium/core/runtime";

/** A process on a simulated machine. */
export class Process {
  readonly name: string;
  alive = true;
  frozen = false;
  /** The tasks that became due while the process was frozen, in order. */
  readonly deferredTasks: Task[] = [];

  constructor(name: string) {
    this.name = name;
  }
}

export class Task implements Timer {
  dueMs: number;
  sequence: number;
  /** The process that the task belongs to, or null for the simulator's own tasks. */
  readonly process: Process | null;
  callback: (() => void) | null;

  constructor(at: { dueMs: number; sequence: number }, owner: Process | null, callback: () => void) {
    this.dueMs = at.dueMs;
    this.sequence = at.sequence;
    this.process = owner;
    this.callback = callback;
  }

  cancel(): void {
    this.callback = null;
  }
}

/**
 * The simulated time at which a run starts. It is not 0, so that an uninitialized timestamp is not mistaken for a valid
 * one.
 */
const START_MS = 1_000_000;

/**
 * The event queue of a simulation. Every event is a task that is due at a simulated time. Tasks run in order of due
 * time, then of scheduling, and all promise continuations of a task finish before the next task starts. This makes a
 * run deterministic for a given seed.
 *
 * A task may belong to a process. All input to a process (timers, network data, disk results) arrives as tasks. The
 * tasks of a dead process are dropped and those of a frozen process wait until it thaws, so no other code has to handle
 * either state.
 */
export class EventLoop {
  nowMs = START_MS;
  /** The number of tasks run so far. */
  count = 0;
  /** Called when a task throws, which is a bug in the simulated code or in the simulator. */
  onError: (error: unknown, owner: Process | null) => void = (error) => {
    throw error;
  };
  #sequence = 0;
  /** The scheduled tasks, in a binary min-heap ordered by due time. */
  readonly #heap: Task[] = [];
  /** Tasks that were due immediately when scheduled. They are already in order and bypass the heap. */
  #readyTasks: Task[] = [];
  #readyIndex = 0;

  get elapsedMs(): number {
    return this.nowMs - START_MS;
  }

  schedule(dueMs: number, owner: Process | null, callback: () => void): Task {
    const task = new Task({ dueMs: Math.max(dueMs, this.nowMs), sequence: this.#sequence++ }, owner, callback);
    this.#insert(task);
    return task;
  }

  after(delayMs: number, owner: Process | null, callback: () => void): Task {
    return this.schedule(this.nowMs + delayMs, owner, callback);
  }

  #insert(task: Task): void {
    if (task.dueMs === this.nowMs) this.#readyTasks.push(task);
    else push(this.#heap, task);
  }

  thaw(frozen: Process): void {
    frozen.frozen = false;
    for (const task of frozen.deferredTasks.splice(0)) {
      task.dueMs = this.nowMs;
      task.sequence = this.#sequence++;
      this.#insert(task);
    }
  }

  /**
   * Runs tasks until `done` returns true. It is checked before every task.
   *
   * @returns false if the tasks run out first
   */
  run(done: () => boolean): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const step = (): void => {
        try {
          if (done()) resolve(true);
          else if (!this.#runNext()) resolve(false);
          else void settled.then(scheduleStep);
        } catch (error) {
          reject(error);
        }
      };
      // A nextTick callback scheduled from a microtask runs after all microtasks, without costing a real event-loop
      // turn.
      const scheduleStep = (): void => process.nextTick(step);
      void settled.then(scheduleStep);
    });
  }

  #runNext(): boolean {
    for (;;) {
      const task = this.#next();
      if (task === undefined) return false;
      const { callback, process: owner } = task;
      if (callback === null || owner?.alive === false) continue;
      if (owner?.frozen === true) {
        owner.deferredTasks.push(task);
        continue;
      }
      this.nowMs = task.dueMs;
      this.count++;
      task.callback = null;
      try {
        callback();
      } catch (error) {
        this.onError(error, owner);
      }
      return true;
    }
  }

  #next(): Task | undefined {
    const readyTask = this.#readyTasks[this.#readyIndex];
    const timerTask = this.#heap[0];
    if (readyTask === undefined) return timerTask === undefined ? undefined : pop(this.#heap);
    if (timerTask !== undefined && isBefore(timerTask, readyTask)) return pop(this.#heap);
    this.#readyIndex++;
    if (this.#readyIndex === this.#readyTasks.length) {
      this.#readyTasks = [];
      this.#readyIndex = 0;
    }
    return readyTask;
  }
}

/**
 * A resolved promise, used to schedule microtasks. This is cheaper than queueMicrotask, which tracks the async context.
 */
const settled = Promise.resolve();

function isBefore(a: Task, b: Task): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.sequence < b.sequence);
}

function push(heap: Task[], task: Task): void {
  let at = heap.length;
  heap.push(task);
  while (at > 0) {
    const parentAt = (at - 1) >> 1;
    const parent = heap[parentAt] as Task;
    if (!isBefore(task, parent)) break;
    heap[at] = parent;
    at = parentAt;
  }
  heap[at] = task;
}

/** Removes and returns the earliest task. */
function pop(heap: Task[]): Task | undefined {
  const first = heap[0];
  const last = heap.pop() as Task;
  if (heap.length === 0) return first;
  let at = 0;
  for (;;) {
    let childAt = 2 * at + 1;
    if (childAt >= heap.length) break;
    const right = heap[childAt + 1];
    if (right !== undefined && isBefore(right, heap[childAt] as Task)) childAt++;
    const child = heap[childAt] as Task;
    if (!isBefore(child, last)) break;
    heap[at] = child;
    at = childAt;
  }
  heap[at] = last;
  return first;
}
