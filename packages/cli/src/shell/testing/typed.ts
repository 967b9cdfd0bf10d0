/** Runs the shell as a process would: words, what is typed, and what came out on each stream. */
import { Readable, Writable } from "node:stream";
import type { TestServer } from "@vivarium/testkit";
import { runShell } from "../run-shell.ts";

export interface Outcome {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export class Sink extends Writable {
  text = "";
  override _write(chunk: Buffer, _: string, done: () => void): void {
    this.text += chunk.toString();
    done();
  }
}

/** One command, or with `input` a script. */
export async function runWith(words: readonly string[], input = ""): Promise<Outcome> {
  const output = new Sink();
  const errors = new Sink();
  const code = await runShell({ words, input: Readable.from([input]), output, errors });
  return { code, out: output.text, err: errors.text };
}

/** The lines of a script, typed to a server. */
export function typed(server: TestServer, lines: readonly string[], options: readonly string[] = []): Promise<Outcome> {
  return runWith([...options, server.connectString], `${lines.join("\n")}\n`);
}
