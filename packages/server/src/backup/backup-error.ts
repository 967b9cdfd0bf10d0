/** A backup cannot be taken, read or brought back. The message says what is wrong and what to do; nothing was changed. */
export class BackupError extends Error {
  override readonly name: string = "BackupError";
  /** The message without its advice. */
  readonly problem: string;

  constructor(problem: string, advice: string, cause?: unknown) {
    super(`${problem}. ${advice}`, cause === undefined ? undefined : { cause });
    this.problem = problem;
  }
}

/** Something of a backup is not what was written. */
export class DamageError extends BackupError {
  constructor(problem: string, cause?: unknown) {
    super(problem, "Restore from another backup, or get this folder from another copy.", cause);
  }
}
