/**
 * The link between a long operation and the dialog that runs it.
 *
 * When `signal` aborts, the operation sends no further write. It waits for a write in flight, because the server would
 * apply it anyway. It then throws `signal.reason` if it has changed nothing, and otherwise an error that says what it
 * has done and how to finish.
 */
export interface Task {
  readonly signal: AbortSignal;
  /** @param fraction the completed share from 0 to 1, if it is known */
  showProgress(text: string, fraction?: number): void;
}

/** Shows progress such as "Deleting: 500 of 2,000". */
export function showCount(task: Task, label: string, { done, total }: { done: number; total: number }): void {
  task.showProgress(`${label}: ${done.toLocaleString("en")} of ${total.toLocaleString("en")}`, done / total);
}
