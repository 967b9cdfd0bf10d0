import { UsageError } from "@vivarium/core/base";

/** An error that the user can correct, such as invalid input. The shell prints its message without a stack trace. */
export class ShellUsageError extends UsageError {
  /** The exit code of the command. As in POSIX shells, 127 means that the command was not found. */
  readonly exitCode: number;

  constructor(message: string, exitCode = 1) {
    super(message);
    this.exitCode = exitCode;
  }
}
