/**
 * Thrown when an invariant is violated. Invariants are checked in production too, because a program that continues
 * after a violation may return wrong results, loop forever or hang.
 *
 * Never catch this error in order to continue. Rethrow it or exit the process.
 */
export class InvariantError extends Error {
  constructor(description: string) {
    super(`broken invariant: ${description}`);
    this.name = "InvariantError";
  }
}

/**
 * Asserts an invariant, in production as well as in tests.
 *
 * On hot paths, pass a constant `description`, because a template string is built even when the condition holds. If the
 * message needs values, test the condition first and call {@link unreachable}.
 *
 * @throws InvariantError if `condition` is false
 */
export function invariant(condition: boolean, description: string): asserts condition {
  if (!condition) throw new InvariantError(description);
}

/** Throws an {@link InvariantError}. Marks code that can be reached only if an invariant is violated. */
export function unreachable(description: string): never {
  throw new InvariantError(description);
}

/**
 * Whether an error can only have been caused by a bug. Code that recovers from expected errors, such as a lost
 * connection, must rethrow these so that the server shuts down.
 */
export function isProgrammingError(error: unknown): boolean {
  const kinds = [InvariantError, TypeError, RangeError, ReferenceError];
  return kinds.some((kind) => error instanceof kind);
}
