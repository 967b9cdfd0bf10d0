import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { stripVTControlCharacters } from "node:util";
import { createTempDirectory } from "@vivarium/test-support";
import { runShell } from "../run-shell.ts";
import type { RunShellOptions } from "../run-shell-options.ts";
import { Sink } from "./run-script.ts";

/** How long to wait for expected output. */
const OUTPUT_TIMEOUT_MS = 60_000;

class Screen extends Sink {
  readonly isTTY = true;
  readonly columns = 80;
  readonly rows = 24;
  #changed = (): void => {};

  override _write(chunk: Buffer, encoding: string, done: () => void): void {
    super._write(chunk, encoding, done);
    this.#changed();
  }

  /** Waits until `text` appears, and returns all output since the previous call. */
  async waitFor(text: string | RegExp): Promise<string> {
    for (;;) {
      const plainText = stripVTControlCharacters(this.text);
      const at = typeof text === "string" ? plainText.indexOf(text) : plainText.search(text);
      if (at !== -1) {
        this.text = "";
        return plainText;
      }
      await new Promise<void>((resolve, reject) => {
        const timer = setTimeout(
          () => reject(new Error(`timed out waiting for ${text}; output so far: ${JSON.stringify(plainText)}`)),
          OUTPUT_TIMEOUT_MS,
        );
        this.#changed = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }
}

/** Runs the interactive shell on a fake terminal. Tests type keys and wait for the expected output. */
export class TestTerminal {
  readonly #keys = Object.assign(new PassThrough(), { isTTY: true, isRaw: false });
  readonly #screen = new Screen();
  readonly exitCode: Promise<number>;

  private constructor(stateDir: string, args: readonly string[], client?: RunShellOptions["client"]) {
    const environment = { XDG_STATE_HOME: stateDir, NO_COLOR: "1" };
    this.exitCode = runShell({
      args,
      input: this.#keys,
      output: this.#screen,
      errors: this.#screen,
      environment,
      client,
    });
  }

  static async start(args: readonly string[], client?: RunShellOptions["client"]): Promise<TestTerminal> {
    return new TestTerminal(createTempDirectory(), args, client);
  }

  /** Types `keys` and waits for the expected output. */
  async type(keys: string, expected: string | RegExp): Promise<string> {
    this.#keys.write(keys);
    return this.#screen.waitFor(expected);
  }

  waitFor(expected: string | RegExp): Promise<string> {
    return this.#screen.waitFor(expected);
  }

  /** Exits the shell, even if a command or a line is unfinished. */
  async close(): Promise<void> {
    this.#keys.write("\x03quit\r");
    assert.equal(typeof (await this.exitCode), "number");
  }
}
