import type { Transaction, ZooKeeper } from "@vivarium/client";
import type { ProgressLine } from "../../progress-line.ts";
import type { Connection } from "../connection.ts";
import type { Result } from "../results/result.ts";
import type { Watches } from "../watches.ts";
import type { Argument, Flag, PathResolver } from "./parameters.ts";

/** The shell state and services that a command can use. */
export interface Shell extends PathResolver {
  /** All commands, by name and by alias. */
  readonly commands: ReadonlyMap<string, Command>;
  readonly connection: Connection;
  readonly zk: ZooKeeper;
  readonly watches: Watches;
  /** Aborted when the running command is interrupted. */
  readonly signal: AbortSignal;
  readonly progress: ProgressLine;
  /** The current node, as an absolute path. */
  readonly cwd: string;
  /** The node that `cd -` returns to, if there is one. */
  readonly previousCwd: string | undefined;
  /** The lines entered so far, including the current one. */
  readonly history: string[];
  /** Whether commands that modify nodes are rejected. */
  readonly isReadOnly: boolean;
  /** Whether the shell can prompt the user. */
  readonly isInteractive: boolean;
  /** Set by `quit` to make the shell exit. */
  shouldExit: boolean;
  /** The exit code of the running command if it does not throw. For example, `diff --exit-code` sets it to 1. */
  exitCode: number;
  /** While a child process runs, forwards the signals that this process receives to the child. */
  forwardSignal: ((signal: NodeJS.Signals) => void) | undefined;
  /**
   * Returns the absolute path for an argument, or the current node for an omitted one. A relative path is valid at the
   * prompt, and in a script while its last `cd` has succeeded.
   *
   * @throws ShellUsageError if the path is invalid
   */
  resolve(token: string | undefined): string;
  /** Changes the current node, against which relative paths are resolved. */
  setCwd(path: string): void;
  /** Releases the terminal for a child process. Call the returned function to reclaim it. */
  releaseTerminal(): () => void;
  /** Prints a result immediately, separately from the results that the running command yields. */
  show(result: Result): void;
  /**
   * Asks the user for confirmation, unless --yes was given.
   *
   * @throws ShellUsageError if the user declines or the shell is not interactive
   */
  confirm(question: string): Promise<void>;
  /**
   * Looks up a command by name or alias.
   *
   * @throws ShellUsageError if the command does not exist
   */
  find(name: string): Command;
  /**
   * Runs one command and yields its results.
   *
   * @throws ShellUsageError, RequestError, or any other error of the command
   */
  execute(args: readonly string[]): AsyncGenerator<Result, void, undefined>;
}

/** The section headings of the help. */
export const topics = {
  nodes: "Nodes",
  trees: "Subtrees",
  watches: "Watches",
  access: "ACLs and authentication",
  quotas: "Quotas",
  ensemble: "Servers and sessions",
  programs: "Running programs",
  files: "Server data files",
  shell: "Shell",
} as const;

export type Arguments = Readonly<Record<string, Argument>>;
export type Flags = Readonly<Record<string, Flag>>;

type ValueOf<Spec> = Spec extends Argument<infer Value> ? Value : Spec extends Flag<infer Value> ? Value : never;
/** The parsed input of a command: one property per argument and flag. */
export type Input<A extends Arguments, F extends Flags> = { readonly [Name in keyof A]: ValueOf<A[Name]> } & {
  readonly [Name in keyof F]: ValueOf<F[Name]>;
};

/**
 * Defines a shell command. The argument parser, the help and Tab completion are all driven by this definition. `run`
 * yields results instead of printing them; the shell handles output and confirmation prompts.
 */
export interface CommandDefinition<A extends Arguments, F extends Flags> {
  /** zkCli's name if it has the command. Otherwise several words are joined in camelCase, as in `getAcl`. */
  readonly name: string;
  /** Other spellings, such as zk-shell's. They work everywhere, but only the help of this command mentions them. */
  readonly aliases?: readonly string[];
  readonly topic: keyof typeof topics;
  /** A short description for the help. The list of all commands shows its first sentence. */
  readonly description: string;
  readonly args: A;
  readonly flags: F;
  /**
   * Flags that can also be given as trailing positional arguments, in this order, as in zk-shell: `get /a true`
   * or `create /a b ephemeral=true`. For a flag that takes a value, the argument is that value.
   */
  readonly switches?: readonly (keyof F & string)[];
  readonly example: string;
  /** Whether the command modifies nodes. --read-only rejects such commands. */
  readonly writes?: boolean;
  /**
   * Whether the command stops when standard output closes, as in `watch /app | head`. Set it for long or endless
   * listings. Other commands run to their end, so that their changes are complete and their exit code is true.
   */
  readonly stopsWithoutReader?: boolean;
  /** Whether the verbatim argument is a program, given all positional arguments. The default is true. */
  readonly runsProgram?: (args: readonly string[]) => boolean;
  /** Whether the arguments contain a secret. Such lines are not saved in the history. */
  readonly secret?: boolean;
  /** Returns the confirmation prompt for a destructive operation, or undefined if no confirmation is needed. */
  confirmationPrompt?(input: Input<A, F>, shell: Shell): Promise<string | undefined>;
  /** Adds the command's operation to a transaction. Only commands that define this can be used in `txn`. */
  addToTransaction?(input: Input<A, F>, transaction: Transaction, resolver: PathResolver): void;
  /** Runs the command. It yields results, or returns a promise if it has no output. */
  run(input: Input<A, F>, shell: Shell): AsyncIterable<Result> | Promise<void>;
}

export type Command = CommandDefinition<Arguments, Flags>;

/** Defines a command, and infers the type of its input from its arguments and flags. */
export function command<const A extends Arguments, const F extends Flags>(
  definition: CommandDefinition<A, F>,
): Command {
  return definition as unknown as Command;
}
