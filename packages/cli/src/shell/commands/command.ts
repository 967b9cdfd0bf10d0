/**
 * What a command is: data, from which the reader of lines, the help and the completion work, and a function that yields
 * results. It prints nothing and asks nobody: that is done by whoever runs it.
 */

import type { Transaction, ZooKeeper } from "@vivarium/client";
import type { ProgressLine } from "../../progress-line.ts";
import type { Connection } from "../connection.ts";
import type { Result } from "../results/result.ts";
import type { Watches } from "../watches.ts";
import type { Argument, Flag, Place } from "./parameters.ts";

/** What a command sees: the connection, where it is, and the other commands, which it may run. */
export interface Shell extends Place {
  /** By their names and aliases. */
  readonly commands: ReadonlyMap<string, Command>;
  readonly connection: Connection;
  readonly zk: ZooKeeper;
  readonly watches: Watches;
  /** Aborted when the command under way is to end. */
  readonly signal: AbortSignal;
  readonly progress: ProgressLine;
  /** Those that `conf` has set. */
  readonly variables: Map<string, number>;
  /** An absolute path. */
  readonly cwd: string;
  /** The lines so far, the one that runs among them. */
  readonly history: string[];
  /** True: nothing that changes nodes is run. */
  readonly isReadOnly: boolean;
  /** True where a person reads and can be asked. */
  readonly isInteractive: boolean;
  /** True once `quit` was said. */
  isOver: boolean;
  /** Of the command under way, when it ends well: a program's own, or 1 for "they differ". */
  exitCode: number;
  /** Gets the signals that this process is sent, while another program runs at its terminal. */
  program: ((signal: NodeJS.Signals) => void) | undefined;
  /** From now on paths that do not begin with / begin there. */
  goTo(path: string): void;
  /** Leaves the terminal to another program; the returned function takes it back. */
  lendTerminal(): () => void;
  /** Shows something beside what the command under way yields. */
  show(result: Result): void;
  /** Goes on after a yes, or with --yes. @throws UsageError otherwise */
  confirm(question: string): Promise<void>;
  /** @throws UsageError */
  find(name: string): Command;
  /** Runs one command and yields what it does. @throws UsageError, RequestError, and whatever the command throws */
  perform(words: readonly string[]): AsyncGenerator<Result, void, undefined>;
}

/** The headings of the help. */
export const topics = {
  nodes: "Nodes",
  trees: "Subtrees",
  json: "Nodes that hold JSON",
  watches: "Watches",
  access: "Who may do what",
  quotas: "Quotas",
  ensemble: "The ensemble and its sessions",
  programs: "Running programs",
  files: "Files of servers",
  shell: "The shell itself",
} as const;

export type Arguments = Readonly<Record<string, Argument>>;
export type Flags = Readonly<Record<string, Flag>>;

type ValueOf<Spec> = Spec extends Argument<infer Value> ? Value : Spec extends Flag<infer Value> ? Value : never;
/** What the function gets: a value for each argument and each flag, under its name. */
export type Input<A extends Arguments, F extends Flags> = { readonly [Name in keyof A]: ValueOf<A[Name]> } & {
  readonly [Name in keyof F]: ValueOf<F[Name]>;
};

export interface Definition<A extends Arguments, F extends Flags> {
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly topic: keyof typeof topics;
  /** One sentence. */
  readonly does: string;
  readonly args: A;
  readonly flags: F;
  /**
   * The order in which words behind the arguments turn flags on and off, as in zk-shell: `create /a b true false`, or
   * `create /a b ephemeral=true`. A flag that takes a value takes such a word as it.
   */
  readonly switches?: readonly (keyof F & string)[];
  readonly example: string;
  /** True: it changes nodes, which --read-only refuses. */
  readonly writes?: boolean;
  /** True: its words hold a secret, and are not kept in the history. */
  readonly secret?: boolean;
  /** What is asked before something is destroyed; undefined when there is nothing to ask. */
  question?(input: Input<A, F>, shell: Shell): Promise<string | undefined>;
  /**
   * Where nobody can be asked: "go on" is for verbs of zkCli, whose scripts have no yes in them; the others need --yes.
   */
  readonly unasked?: "go on";
  /** Of a command that can be part of a `txn`: adds what it does. */
  join?(input: Input<A, F>, together: Transaction): void;
  /** A command that has nothing to show returns a promise. */
  run(input: Input<A, F>, shell: Shell): AsyncIterable<Result> | Promise<void>;
}

export type Command = Definition<Arguments, Flags>;

/** Says what a command is; the types of its input follow from its arguments and flags. */
export function command<const A extends Arguments, const F extends Flags>(definition: Definition<A, F>): Command {
  return definition as unknown as Command;
}
