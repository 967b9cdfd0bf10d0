import { styleText } from "node:util";
import type { SessionEvent } from "@vivarium/client";
import { commands } from "../commands/index.ts";
import { Connection } from "../connection.ts";
import type { Invocation } from "../invocation.ts";
import { escapeForTerminal, tokenize } from "../language/tokens.ts";
import { notice } from "../results/result.ts";
import { Screen } from "../results/screen.ts";
import { ttyPrinter } from "../results/tty.ts";
import { runLine } from "../run-line.ts";
import type { RunShellOptions } from "../run-shell-options.ts";
import { CommandShell } from "../shell.ts";
import { complete } from "./completion.ts";
import { HistoryFile } from "./history-file.ts";
import { LineEditor } from "./line-editor.ts";

export type InteractiveOptions = RunShellOptions & { readonly invocation: Invocation };

/** Matches a password in a zk-shell ACL or in the address of another ensemble. */
// regex-exception: the operator types the line.
const PASSWORD = /username_password:|(?:zks?:\/\/|\bconnect\s).*@/;

/**
 * Runs the interactive shell. Its prompt shows the servers, the connection state and the current node.
 *
 * @returns the exit code of the last command
 */
export async function runInteractive(options: InteractiveOptions): Promise<number> {
  const history = new HistoryFile(options.environment);
  return new TerminalSession(options, history, await history.read()).run();
}

class TerminalSession {
  readonly #shell: CommandShell;
  readonly #screen: Screen;
  readonly #editor: LineEditor;
  readonly #connection: Connection;
  readonly #history: HistoryFile;
  readonly #useColor: boolean;
  readonly #onStopSignal: RunShellOptions["onStopSignal"];
  #isRunning = false;
  /** The last connection error that was shown, to avoid repeating it. */
  #lastConnectError = "";

  constructor(options: InteractiveOptions, history: HistoryFile, lines: readonly string[]) {
    const { invocation, input, output, errors, environment = process.env } = options;
    this.#history = history;
    this.#onStopSignal = options.onStopSignal;
    this.#useColor = environment["NO_COLOR"] === undefined;
    const width = (): number => output.columns ?? 80;
    this.#screen = new Screen({ printer: ttyPrinter({ useColor: this.#useColor, width }), output, errors });
    this.#screen.asJson = invocation.json;
    this.#connection = new Connection({
      hosts: invocation.hosts,
      client: invocation.client,
      onSessionEvent: (event) => this.#sessionChanged(event),
    });
    this.#shell = new CommandShell({
      connection: this.#connection,
      commands,
      readOnly: invocation.readOnly,
      show: (result) => this.#editor.printAbove(() => void this.#screen.show(result)),
      progress: this.#screen.progress,
      ask: (question) => this.#ask(question),
      releaseTerminal: () => {
        this.#editor.release();
        return () => this.#editor.resume();
      },
    });
    this.#shell.assumeYes = invocation.yes;
    this.#editor = new LineEditor({
      input,
      output,
      history: lines,
      complete: (line) => complete(this.#shell, line),
      onInterrupt: () => {
        output.write("^C\n");
        this.#shell.interrupt("SIGINT");
      },
    });
  }

  async run(): Promise<number> {
    let exitCode = 0;
    const removeSignalHandler = this.#onStopSignal?.((signal) => {
      const isForProgram = this.#shell.forwardSignal !== undefined;
      this.#shell.interrupt(signal);
      if (signal === "SIGINT" || isForProgram) return;
      this.#shell.shouldExit = true;
      this.#editor.close();
    });
    try {
      // This does not wait for the session, so the prompt appears immediately. Commands wait instead.
      await this.#connection.open();
      while (!this.#shell.shouldExit) {
        const line = await this.#readCommand();
        if (line === undefined) break;
        if (!/^\s*(#|$)/.test(line)) exitCode = await this.#runLine(line);
      }
    } finally {
      removeSignalHandler?.();
      this.#editor.close();
      await this.#connection.close();
      await this.#history.written;
    }
    return exitCode;
  }

  /** Reads one command, continuing on the next line while a quote is open. Returns undefined at the end of input. */
  async #readCommand(): Promise<string | undefined> {
    let text = "";
    for (;;) {
      const read = await this.#editor.read(text === "" ? this.#prompt() : "… ");
      if (read === "ended") return undefined;
      if (read === "interrupted") return "";
      text += text === "" ? read.line : `\n${read.line}`;
      if (/^\s*#/.test(text) || tokenize(text).at(-1)?.isUnterminated !== true) return text;
    }
  }

  async #runLine(line: string): Promise<number> {
    const args = tokenize(line).map(({ text }) => text);
    // Check every token, to catch nested commands such as `txn 'addauth …'`.
    const isSecret =
      PASSWORD.test(line) || line.split(/[\s"']+/).some((word) => this.#shell.commands.get(word)?.secret);
    if (isSecret) this.#editor.removeFromHistory(line);
    else this.#history.add(line);
    this.#shell.history.push(isSecret ? (args[0] ?? "") : line);
    this.#isRunning = true;
    this.#shell.begin();
    try {
      return await runLine(this.#shell, line, this.#screen);
    } finally {
      this.#isRunning = false;
    }
  }

  async #ask(question: string): Promise<boolean> {
    const read = await this.#editor.read(`${escapeForTerminal(question)} [y/N] `, { keep: false });
    return typeof read === "object" && /^y(es)?$/i.test(read.line.trim());
  }

  #prompt(): string {
    const { hosts, state } = this.#connection;
    const [first = "", ...others] = hosts.replace(/\/.*/, "").split(",");
    const servers = `${first}${others.length === 0 ? "" : `+${others.length}`}`;
    const stateLabel = state === "connected" ? "" : ` ${this.#styled("red", `(${state ?? "closed"})`)}`;
    return `${this.#styled("dim", servers)}${stateLabel} ${this.#styled("bold", escapeForTerminal(this.#shell.cwd))}> `;
  }

  #styled(style: Parameters<typeof styleText>[0], text: string): string {
    return this.#useColor ? styleText(style, text) : text;
  }

  #sessionChanged(event: SessionEvent): void {
    const message = this.#messageFor(event);
    if (message !== undefined) this.#shell.show(notice(message));
    // The event is emitted before the client's state changes, so defer the prompt update.
    queueMicrotask(() => {
      if (!this.#isRunning) this.#editor.setPrompt(this.#prompt());
    });
  }

  /** Returns the message for a session event. A connection error is reported once, not on every retry. */
  #messageFor(event: SessionEvent): string | undefined {
    if (event.type === "connected" || event.type === "readOnly") this.#lastConnectError = "";
    if (event.type === "expired")
      return "The session expired and its ephemeral nodes were deleted. Opening a new session.";
    if (event.type === "authFailed")
      return `Authentication with the ${event.scheme} scheme failed. Use connect to open a new session.`;
    if (event.type !== "connectFailed") return undefined;
    // Remove the duration, which differs between attempts.
    const reason = event.error.message.replace(/ within [\d.]+ ms.*/, " in time");
    if (reason === this.#lastConnectError) return undefined;
    this.#lastConnectError = reason;
    return `Cannot reach ${event.server} (${reason}). Commands will wait until a server is available.`;
  }
}
