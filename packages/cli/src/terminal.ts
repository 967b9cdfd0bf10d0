import { closeSync } from "node:fs";
import { isatty } from "node:tty";
import { adviceFor, escapeControlsInLines, redactUrlsIn } from "@vivarium/core/base";
import type { OutputMonitor } from "./output-monitor.ts";

/** The process's streams, signals and clock, as seen by a command. Tests inject a fake. */
export interface Terminal {
  /** Writes to standard output. */
  print(text: string): void;
  /** Writes bulk output with backpressure. Resolves to false once a write has failed or the reader has closed the pipe. */
  writeBulk(text: string | Uint8Array): Promise<boolean>;
  /** Writes log lines and error messages to standard error. */
  printError(text: string): void;
  /** Whether standard error supports colours. */
  readonly colours: boolean;
  /** Whether standard error is a TTY, on which a line can be redrawn. */
  readonly isInteractive: boolean;
  /** Calls back for each SIGTERM and SIGINT until the returned function is called. */
  onStopSignal(callback: (signal: NodeJS.Signals) => void): () => void;
  /**
   * Calls back for each SIGHUP, SIGQUIT and SIGUSR1 until the process exits, in place of any earlier callback. If
   * standard input is a terminal, SIGHUP goes to the callbacks of `onStopSignal` instead.
   */
  onServerSignal(callback: (signal: NodeJS.Signals) => void): void;
  /** Calls back when standard input ends, unless the returned function was called before. */
  onInputEnd(callback: () => void): () => void;
  /** Milliseconds on a monotonic clock. */
  nowMs(): number;
  /** Exits the process immediately. */
  exit(code: number): void;
}

/** Erases the line that the cursor is on. It is the only terminal sequence that {@link guardedTerminal} lets through. */
export const WIPE_LINE = "\r\x1b[K";

/**
 * Wraps the terminal of a command that prints untrusted data from clients, files or servers. Control characters other
 * than line breaks and tabs are escaped, and credentials in the URLs of error messages are redacted. Advice from
 * the client library is reworded for the command line. Binary output passes unchanged.
 */
export function guardedTerminal(terminal: Terminal): Terminal {
  return {
    print: (text) => terminal.print(escapeControlsInLines(text)),
    writeBulk: (text) => terminal.writeBulk(typeof text === "string" ? escapeControlsInLines(text) : text),
    printError(text) {
      const wipe = text.startsWith(WIPE_LINE) ? WIPE_LINE : "";
      terminal.printError(wipe + escapeControlsInLines(redactUrlsIn(adviceFor("cli", text.slice(wipe.length)))));
    },
    colours: false,
    isInteractive: terminal.isInteractive,
    onStopSignal: (callback) => terminal.onStopSignal(callback),
    onServerSignal: (callback) => terminal.onServerSignal(callback),
    onInputEnd: (callback) => terminal.onInputEnd(callback),
    nowMs: () => terminal.nowMs(),
    exit: (code) => terminal.exit(code),
  };
}

/** Returns the terminal of the current process. `output` monitors its standard output. */
export function processTerminal(output: OutputMonitor): Terminal {
  const { NO_COLOR } = process.env;
  let onServerSignal: ((signal: NodeJS.Signals) => void) | undefined;
  return {
    print: (text) => void output.write(text),
    async writeBulk(text) {
      await output.write(text);
      return output.isOpen;
    },
    printError: (text) => void process.stderr.write(text),
    isInteractive: process.stderr.isTTY === true,
    colours: process.stderr.isTTY === true && NO_COLOR === undefined,
    onStopSignal(callback) {
      const signals = ["SIGTERM", "SIGINT"] as const;
      for (const signal of signals) process.on(signal, callback);
      return () => {
        for (const signal of signals) process.off(signal, callback);
      };
    },
    onServerSignal(callback) {
      if (onServerSignal === undefined) {
        const forward = (signal: NodeJS.Signals) => onServerSignal?.(signal);
        // Ask now, because a terminal that has hung up no longer counts as one.
        const terminals = [0, 1, 2].filter((fd) => isatty(fd));
        process.on("exit", () => closeHungUp(terminals));
        process.on("SIGHUP", terminals.includes(0) ? stopAfterHangUp : forward);
        process.on("SIGQUIT", forward).on("SIGUSR1", forward);
      }
      onServerSignal = callback;
    },
    onInputEnd(callback) {
      const { stdin } = process;
      // If the parent process is killed, the pipe may report an error instead of an end.
      stdin.on("end", callback).on("error", callback).resume();
      return () =>
        stdin
          .off("end", callback)
          .off("error", callback)
          .destroy()
          .on("error", () => {});
    },
    nowMs: () => performance.now(),
    exit: (code) => process.exit(code),
  };
}

/** Stops the command as SIGTERM does. */
function stopAfterHangUp(): void {
  if (!process.emit("SIGTERM", "SIGHUP")) process.kill(process.pid, "SIGTERM");
}

/** At exit, Node.js restores the settings of its terminals, and aborts if one has hung up. It skips closed ones. */
function closeHungUp(terminals: readonly number[]): void {
  for (const fd of terminals) if (!isatty(fd)) closeSync(fd);
}
