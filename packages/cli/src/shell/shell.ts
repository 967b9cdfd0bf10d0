import type { ZooKeeper } from "@vivarium/client";
import { nearestName } from "@vivarium/core/base";
import type { ProgressLine } from "../progress-line.ts";
import type { Command, Shell } from "./commands/command.ts";
import { type Connection, NotConnectedError } from "./connection.ts";
import { afterFailure, wordsOf } from "./language/after-failure.ts";
import { isGlobalFlag, readInput } from "./language/read-input.ts";
import { resolvePath } from "./language/resolve-path.ts";
import { ShellUsageError } from "./language/shell-usage-error.ts";
import { quoted } from "./language/tokens.ts";
import { usageOf } from "./language/usage.ts";
import { ZKCLI_COMMANDS } from "./language/zkcli-commands.ts";
import { pacedClient } from "./paced-client.ts";
import { notice, type Result } from "./results/result.ts";
import { Watches } from "./watches.ts";

export interface ShellOptions {
  readonly connection: Connection;
  readonly commands: readonly Command[];
  /** Whether to reject commands that modify nodes. */
  readonly readOnly: boolean;
  /** Asks the user a yes/no question. Undefined in non-interactive mode. */
  readonly ask?: (question: string) => Promise<boolean>;
  readonly show: (result: Result) => void;
  readonly progress: ProgressLine;
  /** See `Shell.releaseTerminal`. */
  readonly releaseTerminal?: () => () => void;
}

/**
 * Runs commands one at a time, and implements the `Shell` interface that they use. The caller prints the results that a
 * command yields. Asynchronous output, such as watch events, goes to `show`.
 */
export class CommandShell implements Shell {
  readonly commands: ReadonlyMap<string, Command>;
  readonly connection: Connection;
  readonly watches: Watches;
  readonly history: string[] = [];
  readonly progress: ProgressLine;
  shouldExit = false;
  exitCode = 0;
  /** Whether confirmation prompts are skipped, as with --yes. */
  assumeYes = false;
  forwardSignal: ((signal: NodeJS.Signals) => void) | undefined;
  #cwd = "/";
  #previousCwd: string | undefined;
  #lastCd: "none" | "succeeded" | "failed" = "none";
  #running = new AbortController();
  readonly #options: ShellOptions;

  constructor(options: ShellOptions) {
    this.#options = options;
    this.progress = options.progress;
    this.connection = options.connection;
    this.commands = new Map(
      options.commands.flatMap((command) =>
        [command.name, ...(command.aliases ?? [])].map((name) => [name, command] as const),
      ),
    );
    this.watches = new Watches((event) => options.show({ kind: "event", event }));
  }

  get signal(): AbortSignal {
    return this.#running.signal;
  }

  /** Resets the abort signal. Call it before each command. */
  begin(): void {
    this.#running = new AbortController();
  }

  /**
   * Handles Ctrl-C or a signal: forwards it to the running child process if there is one, and otherwise aborts the
   * command.
   */
  interrupt(signal: NodeJS.Signals): void {
    if (this.forwardSignal === undefined) this.#running.abort();
    else this.forwardSignal(signal);
  }

  get isReadOnly(): boolean {
    return this.#options.readOnly;
  }

  releaseTerminal(): () => void {
    return this.#options.releaseTerminal?.() ?? (() => {});
  }

  get zk(): ZooKeeper {
    return pacedClient(this.connection.zk, this.progress);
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

  get previousCwd(): string | undefined {
    return this.#previousCwd;
  }

  setCwd(path: string): void {
    this.#previousCwd = this.#lastCd === "failed" ? undefined : this.#cwd;
    this.#cwd = path;
    this.#lastCd = "succeeded";
  }

  /** Called when a line has failed. In a script, it keeps later lines from running in a state that they do not expect. */
  async recordFailure(error: Error): Promise<void> {
    // After `redo`, this is the line that was repeated.
    const line = this.history.at(-1);
    if (line === undefined || this.isInteractive) return;
    const [name = "", ...args] = wordsOf(line).filter((word) => !isGlobalFlag(word));
    const consequence = afterFailure({
      line,
      name: this.commands.get(name)?.name,
      args,
      isRejected: error instanceof ShellUsageError && !(error instanceof NotConnectedError),
    });
    if (consequence === "forgetNode") {
      this.#lastCd = "failed";
      // The script is not where its author expects, so a later `cd -` has no known target either.
      this.#previousCwd = undefined;
    } else if (consequence === "endScript") {
      this.shouldExit = true;
      this.show(notice("The script ends at this line."));
    } else if (consequence === "forgetServers") {
      await this.connection.forgetServers();
    } else if (consequence === "closeSession") {
      await this.connection.close();
    }
  }

  resolve(token: string | undefined): string {
    if (this.#lastCd === "failed" && token?.startsWith("/") !== true) {
      throw new ShellUsageError("The last cd failed, so the current node is unknown. Use an absolute path.");
    }
    if (token === undefined) return this.#cwd;
    return resolvePath(token, this.isInteractive || this.#lastCd === "succeeded" ? this.#cwd : undefined);
  }

  find(name: string): Command {
    const command = this.commands.get(name);
    if (command !== undefined) return command;
    const nearest = this.commands.get(nearestName(name, this.commands.keys()) ?? "");
    const hint =
      nearest === undefined
        ? "Type help for a list of commands."
        : `Did you mean ${nearest.name}? For example: ${nearest.example}`;
    throw new ShellUsageError(`Command not found: ${name}. ${hint}`, 127);
  }

  async *execute([name = "", ...args]: readonly string[]): AsyncGenerator<Result, void, undefined> {
    const command = this.find(name);
    const { values, unused } = readInput(command, args, this, name);
    if (unused.length > 0) {
      const hint = `Unexpected arguments for ${command.name}: ${unused.map(quoted).join(" ")}. Put data that contains spaces in quotes.`;
      if (this.isInteractive || !ZKCLI_COMMANDS.has(name))
        throw new ShellUsageError(`${hint}\nusage: ${usageOf(command)}`);
      yield notice(hint);
    }
    if (command.writes === true && this.#options.readOnly) {
      throw new ShellUsageError(`${command.name} modifies nodes, but this shell was started with --read-only.`);
    }
    if (!this.assumeYes && command.confirmationPrompt !== undefined) await this.#confirmCommand(command, values);
    const outcome = command.run(values, this);
    if (outcome instanceof Promise) await outcome;
    else yield* outcome;
  }

  async #confirmCommand(command: Command, values: Readonly<Record<string, unknown>>): Promise<void> {
    const question = await command.confirmationPrompt?.(values, this);
    if (question !== undefined) await this.confirm(question);
  }

  async confirm(question: string): Promise<void> {
    if (this.assumeYes) return;
    const { ask } = this.#options;
    this.progress.clear();
    if (ask === undefined)
      throw new ShellUsageError(`${question} Cannot ask for confirmation in non-interactive mode; use --yes.`);
    if (!(await ask(question))) throw new ShellUsageError("Nothing was changed.");
  }
}
