// `vivarium hash-password bob`: a password as the JAAS file of a server may hold it, so that nobody who finds the file can
// log in with what is in it.

import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline/promises";
import { Writable } from "node:stream";
import { makeVerifier, writeVerifier } from "@vivarium/core/sasl";
import { planOf, UsageError } from "../command-line.ts";
import { ExitCode } from "../exit-code.ts";
import type { Terminal } from "../terminal.ts";

const SALT_BYTES = 16;

const options = [{ name: "help", short: "h", doc: "this text" }] as const;

const help = `usage: vivarium hash-password USER

Reads a password from standard input, and prints what belongs into the section Server of the JAAS file. With it USER logs in by
SCRAM-SHA-256; DIGEST-MD5, which Apache ZooKeeper's clients use, needs the password itself.
`;

export interface HashPasswordOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
  readonly input: NodeJS.ReadableStream & { readonly isTTY?: boolean };
}

export async function hashPasswordCommand({ words, terminal, input }: HashPasswordOptions): Promise<ExitCode> {
  const plan = await planOf(
    {
      name: "hash-password",
      words,
      options,
      help,
      readPlan({ operands: [user, ...others] }) {
        if (user === undefined || others.length > 0) throw new UsageError("Write the name of one user behind it.");
        return { user };
      },
    },
    terminal,
  );
  if (typeof plan === "number") return plan;
  if (input.isTTY === true) terminal.complain(`Password of ${plan.user}, which is not shown: `);
  const password = await firstLine(input);
  if (input.isTTY === true) terminal.complain("\n");
  if (password === "") {
    terminal.complain("vivarium hash-password: there was no password on standard input.\n");
    return ExitCode.invalidInvocation;
  }
  const key = /^[\w.-]+$/.test(plan.user) ? `user_${plan.user}` : JSON.stringify(`user_${plan.user}`);
  terminal.print(`${key}="${writeVerifier(makeVerifier(password, randomBytes(SALT_BYTES)))}"\n`);
  return ExitCode.ok;
}

/** What is typed is shown nowhere. */
async function firstLine(input: HashPasswordOptions["input"]): Promise<string> {
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input, output: nowhere, terminal: input.isTTY === true });
  for await (const line of lines) {
    lines.close();
    return line;
  }
  return "";
}
