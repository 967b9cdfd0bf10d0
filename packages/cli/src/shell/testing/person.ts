/** A person at a terminal, for tests: types keys and waits for what is to be seen. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { stripVTControlCharacters } from "node:util";
import { runShell } from "../run-shell.ts";
import { Sink } from "./typed.ts";

/** What is not to be seen by then never comes. */
const PATIENCE_MS = 10_000;

class Screen extends Sink {
  readonly isTTY = true;
  readonly columns = 80;
  readonly rows = 24;
  #changed = (): void => {};

  override _write(chunk: Buffer, encoding: string, done: () => void): void {
    super._write(chunk, encoding, done);
    this.#changed();
  }

  /** What was written since the last call, up to and with the text. */
  async shows(text: string | RegExp): Promise<string> {
    for (;;) {
      const seen = stripVTControlCharacters(this.text);
      const at = typeof text === "string" ? seen.indexOf(text) : seen.search(text);
      if (at !== -1) {
        this.text = "";
        return seen;
      }
      await new Promise<void>((resolve, reject) => {
        const timer = setTimeout(() => reject(new Error(`no ${text} in ${JSON.stringify(seen)}`)), PATIENCE_MS);
        this.#changed = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }
}

export class Person {
  readonly #keys = Object.assign(new PassThrough(), { isTTY: true, isRaw: false });
  readonly #screen = new Screen();
  readonly #home: string;
  readonly ended: Promise<number>;

  private constructor(home: string, words: readonly string[]) {
    this.#home = home;
    const environment = { XDG_STATE_HOME: home, NO_COLOR: "1" };
    this.ended = runShell({ words, input: this.#keys, output: this.#screen, errors: this.#screen, environment });
  }

  static async sitsDown(words: readonly string[]): Promise<Person> {
    return new Person(await mkdtemp(join(tmpdir(), "vivarium-shell-")), words);
  }

  /** Types, and waits for what has to be seen after it. */
  async types(keys: string, expected: string | RegExp): Promise<string> {
    this.#keys.write(keys);
    return this.#screen.shows(expected);
  }

  sees(expected: string | RegExp): Promise<string> {
    return this.#screen.shows(expected);
  }

  /** Ends the shell, also one that a test has left in the middle of something. */
  async leaves(): Promise<void> {
    this.#keys.write("\x03quit\r");
    assert.equal(typeof (await this.ended), "number");
    await rm(this.#home, { recursive: true });
  }
}
