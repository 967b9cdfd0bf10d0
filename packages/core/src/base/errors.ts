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
