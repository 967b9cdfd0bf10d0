/**
 * Runs commands, one at a time, and is what they see of each other and of the connection (`Shell`). What a command yields is shown by
 * whoever asked for it; what comes unasked, such as a watch's event, goes to `show`.
 */

import type { ZooKeeper } from "@vivarium/client";
import { nearestName } from "@vivarium/core/base";
import type { ProgressLine } from "../progress-line.ts";
import type { Command, Shell } from "./commands/command.ts";
import type { Connection } from "./connection.ts";
import { readInput } from "./language/read-input.ts";
import { UsageError } from "./language/usage-error.ts";
import { notice, type Result } from "./results/result.ts";
import { Watches } from "./watches.ts";

export interface ShellOptions {
  readonly connection: Connection;
  readonly commands: readonly Command[];
  /** True: nothing that changes nodes is run. */
  readonly readOnly: boolean;
  /** Asks a person; undefined where there is none. */
  readonly ask?: (question: string) => Promise<boolean>;
  readonly show: (result: Result) => void;
  readonly progress: ProgressLine;
  /** See `Shell`. */
  readonly lendTerminal?: () => () => void;
}

export class CommandShell implements Shell {
  readonly commands: ReadonlyMap<string, Command>;
  readonly connection: Connection;
  readonly watches: Watches;
  readonly history: string[] = [];
  readonly variables = new Map<string, number>();
  readonly progress: ProgressLine;
  isOver = false;
  exitCode = 0;
  /** True: questions are answered with yes. */
  saysYes = false;
  program: ((signal: NodeJS.Signals) => void) | undefined;
  #cwd = "/";
  #previousCwd = "/";
  #running = new AbortController();
  readonly #options: ShellOptions;

  constructor(options: ShellOptions) {
    this.#options = options;
    this.progress = options.progress;
    this.connection = options.connection;
    this.commands = new Map(
      options.commands.flatMap((each) => [each.name, ...(each.aliases ?? [])].map((name) => [name, each] as const)),
    );
    this.watches = new Watches((event) => options.show({ kind: "event", event }));
  }

  get signal(): AbortSignal {
    return this.#running.signal;
  }

  /** Before each command. */
  begin(): void {
    this.#running = new AbortController();
  }

  /** Ctrl-C, or a signal: ends the command under way, or is for the program that it runs. */
  interrupt(signal: NodeJS.Signals): void {
    if (this.program === undefined) this.#running.abort();
    else this.program(signal);
  }

  get isReadOnly(): boolean {
    return this.#options.readOnly;
  }

  lendTerminal(): () => void {
    return this.#options.lendTerminal?.() ?? (() => {});
  }

  get zk(): ZooKeeper {
    return this.connection.zk;
  }

  get isInteractive(): boolean {
    return this.#options.ask !== undefined;
  }

  show(result: Result): void {
    this.#options.show(result);
  }

  get cwd(): string {
    return this.#cwd;
  }

  goTo(path: string): void {
    this.#previousCwd = this.#cwd;
    this.#cwd = path;
  }

  resolve(word: string): string {
    if (word === "-") return this.#previousCwd;
    const names: string[] = [];
    for (const name of (word.startsWith("/") ? word : `${this.#cwd}/${word}`).split("/")) {
      if (name === "..") names.pop();
      else if (name !== "" && name !== ".") names.push(name);
    }
    return `/${names.join("/")}`;
  }

  find(name: string): Command {
    const command = this.commands.get(name);
    if (command !== undefined) return command;
    const nearest = nearestName(name, this.commands.keys());
    const hint =
      nearest === undefined
        ? "help lists all there are."
        : `Did you mean ${nearest}? For example: ${this.commands.get(nearest)?.example}`;
    throw new UsageError(`Command not found: ${name}. ${hint}`, 127);
  }

  async *perform([name = "", ...words]: readonly string[]): AsyncGenerator<Result, void, undefined> {
    const command = this.find(name);
    const { values, unused } = readInput(command, words, this);
    if (unused.length > 0) {
      const hint = `${unused.join(" ")}: ${command.name} has no use for this. Data with spaces in it needs quotes.`;
      if (this.isInteractive) throw new UsageError(hint);
      yield notice(hint);
    }
    if (command.writes === true && this.#options.readOnly) {
      throw new UsageError(`${command.name} changes nodes, and this shell was started with --read-only.`);
    }
    if (!this.saysYes && command.question !== undefined) await this.#ask(command, values);
    const outcome = command.run(values, this);
    if (outcome instanceof Promise) await outcome;
    else yield* outcome;
  }

  async #ask(command: Command, values: Readonly<Record<string, unknown>>): Promise<void> {
    if (!this.isInteractive && command.unasked === "go on") return;
    const question = await command.question?.(values, this);
    if (question !== undefined) await this.confirm(question);
  }

  async confirm(question: string): Promise<void> {
    if (this.saysYes) return;
    const { ask } = this.#options;
    this.progress.clear();
    if (ask === undefined) throw new UsageError(`${question} Nobody can be asked here: say it with --yes.`);
    if (!(await ask(question))) throw new UsageError("Nothing was changed.");
  }
}
