/** A file with keys or certificates cannot be used. The message is a sentence without its full stop, and holds no secret. */
export class StoreError extends Error {
  override readonly name = "StoreError";
  /** What to do about it, with its full stop; or empty. */
  readonly hint: string;

  constructor(message: string, hint = "", cause?: unknown) {
    super(message, { cause });
    this.hint = hint;
  }
}

export const WRONG_PASSWORD = "its password is wrong, or the file is damaged";
