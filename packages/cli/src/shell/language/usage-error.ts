/** Somebody typed what makes no sense: the message says what was meant, or how it is written. */
export class UsageError extends Error {
  override readonly name = "UsageError";
  /** As the process ends after it; 127 is a shell's code for a command that does not exist. */
  readonly exitCode: number;

  constructor(message: string, exitCode = 1) {
    super(message);
    this.exitCode = exitCode;
  }
}
