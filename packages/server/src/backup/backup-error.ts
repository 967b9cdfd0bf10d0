import { ExpectedError } from "@vivarium/core/base";

/**
 * A backup could not be taken, read or restored. The message states the problem and what to do. Nothing was changed.
 */
export class BackupError extends ExpectedError {
  override readonly name: string = "BackupError";
  /** The message without its advice. */
  readonly problem: string;

  constructor(problem: string, advice: string, cause?: unknown) {
    super(`${problem}. ${advice}`, cause === undefined ? undefined : { cause });
    this.problem = problem;
  }
}

/** A file of a backup is missing or corrupt. */
export class DamageError extends BackupError {
  constructor(problem: string, cause?: unknown) {
    super(problem, "Restore from another backup, or from another copy of this folder.", cause);
  }
}

/** A request to an object store failed. The backups in it may well be intact. */
export class BackupStoreError extends BackupError {}

/** Another run changed or deleted a backup while this run was continuing it. */
export class ConflictError extends BackupError {
  constructor(problem: string, cause?: unknown) {
    super(problem, "Try again.", cause);
  }
}
