import type { Readable, Writable } from "node:stream";

export interface RunShellOptions {
  /** The words after `vivarium shell`. */
  readonly words: readonly string[];
  readonly input: Readable & { readonly isTTY?: boolean };
  readonly output: Writable & { readonly isTTY?: boolean; readonly columns?: number };
  readonly errors: Writable;
  /** Calls back for each SIGTERM and SIGINT until the returned function is called. Without it they end the process. */
  readonly onStopSignal?: (callback: (signal: NodeJS.Signals) => void) => () => void;
  /** NO_COLOR, XDG_STATE_HOME, HOME, EDITOR; default: the process's. */
  readonly environment?: NodeJS.ProcessEnv;
}
