// What a command sees of the process it runs in; tests put their own in its place.

import { escapeControlsInLines, redactUrlsIn } from "@vivarium/core/base";

export interface Terminal {
  /** What the command was asked for: help, versions, the greeting. */
  print(text: string): void;
  /** The same for much: resolves when there is room for more, with false once its reader has gone, as in `| head`. */
  pour(text: string | Uint8Array): Promise<boolean>;
  /** Log lines and complaints. */
  complain(text: string): void;
  /** Whether complaints go to a terminal that shows colours. */
  readonly colours: boolean;
  /** Whether complaints go to a terminal, on which a line can be written over. */
  readonly isInteractive: boolean;
  /** Calls back for each SIGTERM and SIGINT until the returned function is called. */
  onStopSignal(callback: (signal: NodeJS.Signals) => void): () => void;
  /** Calls back when standard input ends, unless the returned function was called before. */
  onInputEnd(callback: () => void): () => void;
  /** Milliseconds on a clock that never goes back. */
  nowMs(): number;
  /** Ends the process at once. */
  exit(code: number): void;
}

/** Erases the line that the cursor is on. It is the only terminal sequence that {@link guardedTerminal} lets through. */
export const WIPE_LINE = "\r\x1b[K";

/**
 * Wraps the terminal of a command that shows what clients, files or servers have supplied. Control characters other than
 * line breaks and tabs are escaped, and credentials in the URLs of error messages are hidden. Bytes given to `pour` pass
 * unchanged.
 */
export function guardedTerminal(terminal: Terminal): Terminal {
  return {
    print: (text) => terminal.print(escapeControlsInLines(text)),
    pour: (text) => terminal.pour(typeof text === "string" ? escapeControlsInLines(text) : text),
    complain(text) {
      const wipe = text.startsWith(WIPE_LINE) ? WIPE_LINE : "";
      terminal.complain(wipe + escapeControlsInLines(redactUrlsIn(text.slice(wipe.length))));
    },
    colours: false,
    isInteractive: terminal.isInteractive,
    onStopSignal: (callback) => terminal.onStopSignal(callback),
    onInputEnd: (callback) => terminal.onInputEnd(callback),
    nowMs: () => terminal.nowMs(),
    exit: (code) => terminal.exit(code),
  };
}

/** The process this runs in. */
export function processTerminal(): Terminal {
  // A reader that went away must not take the server with it: what it would have read is lost, nothing else.
  process.stdout.on("error", () => {});
  process.stderr.on("error", () => {});
  const { NO_COLOR } = process.env;
  return {
    print: (text) => void process.stdout.write(text),
    async pour(text) {
      const { stdout } = process;
      if (stdout.writable && !stdout.write(text)) {
        await new Promise<void>((resolve) => {
          const settle = (): void => {
            stdout.off("drain", settle).off("close", settle);
            resolve();
          };
          stdout.on("drain", settle).on("close", settle);
        });
      }
      return stdout.writable;
    },
    complain: (text) => void process.stderr.write(text),
    isInteractive: process.stderr.isTTY === true,
    colours: process.stderr.isTTY === true && NO_COLOR === undefined,
    onStopSignal(callback) {
      const signals = ["SIGTERM", "SIGINT"] as const;
      for (const signal of signals) process.on(signal, callback);
      return () => {
        for (const signal of signals) process.off(signal, callback);
      };
    },
    onInputEnd(callback) {
      const { stdin } = process;
      // Whoever is killed leaves an error instead of an end.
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
