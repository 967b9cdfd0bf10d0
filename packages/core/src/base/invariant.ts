/**
 * The assertion that is always on. What must hold is checked where it is relied on, in production too: a program that
 * goes on after a broken invariant answers wrongly, or loops, or stays up and dead.
 *
 * Nobody catches this error to go on. Whoever runs a machine lets it through or ends the process with it.
 */
export class InvariantError extends Error {
  constructor(sentence: string) {
    super(`broken invariant: ${sentence}`);
    this.name = "InvariantError";
  }
}

/**
 * `sentence` says what must hold and does not. It is a constant on hot paths: text that has to be put together costs
 * something even when all is well; there, test first and call `broken`.
 *
 * @throws InvariantError unless the condition holds
 */
export function invariant(condition: boolean, sentence: string): asserts condition {
  if (!condition) throw new InvariantError(sentence);
}

/** For a place that can only be reached, or a value that can only be missing, when an invariant is broken. */
export function broken(sentence: string): never {
  throw new InvariantError(sentence);
}

/**
 * Whether only a mistake in the program can have thrown this. Where an error is expected and got over, as when a
 * connection breaks, such a one is not: it goes on to whoever ends the server.
 */
export function isFault(error: unknown): boolean {
  const kinds = [InvariantError, TypeError, RangeError, ReferenceError];
  return kinds.some((kind) => error instanceof kind);
}
