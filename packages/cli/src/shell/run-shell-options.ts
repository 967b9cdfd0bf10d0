import type { Readable, Writable } from "node:stream";
import type { ClientOptions } from "@vivarium/client";
import type { SystemProperty } from "@vivarium/server/internal/config";
import type { Command } from "./commands/command.ts";

export interface RunShellOptions {
  /** The arguments after `vivarium shell`. */
  readonly args: readonly string[];
  readonly input: Readable & { readonly isTTY?: boolean };
  readonly output: Writable & { readonly isTTY?: boolean; readonly columns?: number };
  readonly errors: Writable;
  /**
   * Registers a handler for SIGTERM and SIGINT, and returns a function that removes it. If omitted, these signals
   * terminate the process.
   */
  readonly onStopSignal?: (callback: (signal: NodeJS.Signals) => void) => () => void;
  /** Environment variables such as NO_COLOR, XDG_STATE_HOME and HOME. The default is `process.env`. */
  readonly environment?: NodeJS.ProcessEnv;
  /** Returns the system properties that zkCli.sh would get. Default: none. */
  readonly systemProperties?: (onWarning: (message: string) => void) => Promise<readonly SystemProperty[]>;
  /** Commands that replace the built-in ones of the same name, in a script or a single command. */
  readonly overrides?: readonly Command[];
  /** Overrides the options of the shell's sessions: the calling command's credentials, or the network in tests. */
  readonly client?: ClientOptions | undefined;
}
