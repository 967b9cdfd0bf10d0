/** A command with several things to do, such as `vivarium log`: each is a row with its words, its options and a function. */
import { escapeControls, nearestName } from "@vivarium/core/base";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";

export interface Tool {
  readonly name: string;
  /** As the help shows them: "FILE|DIR ..." */
  readonly operands: string;
  readonly does: string;
  readonly options: readonly OptionSpec[];
  /** @throws UsageError, or a StorageError for the operator */
  run(line: CommandLine, terminal: Terminal): Promise<ExitCode>;
}

export interface ToolBox {
  /** Behind `vivarium`. */
  readonly name: string;
  readonly does: string;
  readonly tools: readonly Tool[];
  readonly more: string;
}

export interface ToolCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
}

const EXPECTED = new Set(["UsageError", "StorageError", "DirectoryLockedError"]);
const helpOption: OptionSpec = { name: "help", short: "h", doc: "This text" };

export async function runToolBox(box: ToolBox, { words, terminal }: ToolCommandOptions): Promise<ExitCode> {
  const [name, ...rest] = words;
  const tool = box.tools.find((each) => each.name === name);
  if (tool === undefined) return explain(box, name, terminal);
  const options = [...tool.options, helpOption];
  const help = `${tool.does}.\n\n  vivarium ${box.name} ${tool.name} ${tool.operands} [options]\n\n${optionsHelp(options)}\n`;
  const line = await planOf(
    { name: `${box.name} ${tool.name}`, words: rest, options, help, readPlan: (read) => read },
    terminal,
  );
  if (typeof line === "number") return line;
  return refusing(`${box.name} ${tool.name}`, terminal, () => tool.run(line, terminal));
}

/** Tells what the operator has to know, and lets through what is a fault of ours. */
export async function refusing(name: string, terminal: Terminal, run: () => Promise<ExitCode>): Promise<ExitCode> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    // By name, as the errors of other rooms are known everywhere.
    const isExpected = EXPECTED.has(error.name) || "syscall" in error;
    if (!isExpected) throw error;
    terminal.complain(`vivarium ${name}: ${error.message}\n`);
    return error.name === "UsageError" ? ExitCode.invalidInvocation : ExitCode.unexpected;
  }
}

function explain({ name, does, tools, more }: ToolBox, word: string | undefined, terminal: Terminal): ExitCode {
  const rows = tools.map((tool) => [`  vivarium ${name} ${tool.name} ${tool.operands}`, tool.does] as const);
  const width = Math.max(...rows.map(([left]) => left.length));
  const list = rows.map(([left, right]) => `${left.padEnd(width)}  ${right}\n`).join("");
  const help = `${does}\n\n${list}\nEach of them tells its options with --help. ${more}\n`;
  if (word === undefined || word === "--help" || word === "-h") {
    if (word === undefined) terminal.complain(help);
    else terminal.print(help);
    return word === undefined ? ExitCode.invalidInvocation : ExitCode.ok;
  }
  const names = tools.map((tool) => tool.name);
  const nearest = nearestName(word, names);
  const hint = nearest === undefined ? `Write one of ${names.join(", ")}.` : `Did you mean ${nearest}?`;
  terminal.complain(`vivarium ${name}: there is no ${name} ${word}. ${hint}\n`);
  return ExitCode.invalidInvocation;
}

/** All operands of a tool that needs some. @throws UsageError */
export function operandsOf({ operands }: CommandLine, ...names: readonly string[]): readonly string[] {
  const missing = names[operands.length];
  if (missing !== undefined) throw new UsageError(`${missing} is missing.`);
  return operands;
}

/** Shows what comes, at the pace of its reader. Returns what it ends with; undefined when the reader has gone before. */
export async function pour<Item, Result, Text extends string | Uint8Array>(
  items: AsyncGenerator<readonly Item[], Result, undefined>,
  terminal: Terminal,
  textOf: (item: Item) => Text,
): Promise<Result | undefined> {
  for (;;) {
    const next = await items.next();
    if (next.done === true) return next.value;
    const texts = next.value.map(textOf);
    const isText = typeof texts[0] === "string";
    if (await terminal.pour(isText ? texts.join("") : Buffer.concat(texts as Uint8Array[]))) continue;
    await items.return(undefined as Result);
    return undefined;
  }
}

export const jsonLine = (value: unknown): string => `${escapeControls(JSON.stringify(value))}\n`;
