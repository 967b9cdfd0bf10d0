// The server's own classes, exported under narrower types: their constructors and base classes are not stable.
import { ConfigError as InternalConfigError } from "../config/index.ts";
import { StorageError as InternalStorageError } from "../storage/index.ts";

/** An error or warning about one setting. */
export interface ConfigProblem {
  /** The file that contains the setting; undefined if the problem is not about a file. */
  readonly file: string | undefined;
  /** The line number, starting at 1; undefined if the problem is not about a single line. */
  readonly line: number | undefined;
  /** The name of the setting, or the path of a file that cannot be read. */
  readonly key: string;
  /** The problem, as a sentence without a final period. */
  readonly message: string;
  /** The fix, as a sentence with a final period; empty if there is none to suggest. */
  readonly hint: string;
}

/** The configuration is invalid. The message lists every problem, one per line. */
export interface ConfigError extends Error {
  /** Always "ConfigError". */
  readonly name: "ConfigError";
  /** The errors. There is at least one. */
  readonly problems: readonly ConfigProblem[];
}

/** The class of configuration errors, for use with `instanceof`. */
export const ConfigError: abstract new (...args: never) => ConfigError = InternalConfigError;

/** A disk operation failed, or a data file is corrupt. The message names the file, the problem and the fix. */
export interface StorageError extends Error {
  /** Always "StorageError". */
  readonly name: "StorageError";
  /** The path of the file or directory. */
  readonly file: string;
}

/** The class of storage errors, for use with `instanceof`. */
export const StorageError: abstract new (...args: never) => StorageError = InternalStorageError;
