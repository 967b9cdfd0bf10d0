/**
 * An error that is not a bug, and whose message tells the user what failed and what to do. The command prints it
 * without a stack trace, and no other error wraps it to add advice.
 */
export abstract class ExpectedError extends Error {}

/** Invalid arguments or input, which the user can correct. The command exits with code 2. */
export class UsageError extends ExpectedError {
  override readonly name = "UsageError";
}

/**
 * Replaces `instanceof` where importing the class would load code that is not needed otherwise. The caller imports only
 * the class's type, against which the compiler checks the name.
 *
 * @example
 * if (hasErrorName<ConfigError>(error, "ConfigError")) console.error(error.problems);
 */
export function hasErrorName<Class extends Error = never>(thrown: unknown, name: Class["name"]): thrown is Class {
  return thrown instanceof Error && thrown.name === name;
}

/** Returns the message of a caught value, which need not be an `Error`. */
export function errorMessage(thrown: unknown): string {
  return toError(thrown).message;
}

/** Returns the stack trace of a caught value, or its message if it has none. */
export function errorStack(thrown: unknown): string {
  return thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown);
}

/** Returns a caught value unchanged if it is an `Error`, and wraps it in one otherwise. */
export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}
