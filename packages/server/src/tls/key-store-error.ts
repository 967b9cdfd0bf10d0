/**
 * A key store, trust store or CRL file cannot be used. The message is a sentence without a final period, and never
 * contains a secret.
 */
export class KeyStoreError extends Error {
  override readonly name = "KeyStoreError";
  /** The fix, as a sentence with a final period, or empty. */
  readonly hint: string;

  constructor(message: string, hint = "", cause?: unknown) {
    super(message, { cause });
    this.hint = hint;
  }
}

export const WRONG_PASSWORD = "its password is wrong, or the file is damaged";
