/** `vivarium log`: what transaction logs hold, Apache's or ours, whether they are whole, and what can be done when not. */
import { setImmediate } from "node:timers/promises";
import { NodeClock, NodeDisk } from "@vivarium/core/runtime";
import {
  endText,
  followLog,
  isDamaged,
  isSelected,
  LineBuffer,
  logFilesAt,
  readLogFile,
  recordOf,
  type Selection,
  txnFields,
  txnText,
  versionDirectory,
  zxidText,
} from "@vivarium/server/internal/data-files";
import { intactText, tailOf } from "@vivarium/server/internal/storage";
import { type CommandLine, type OptionSpec, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { pastTools } from "./past-tools.ts";
import { readSelection, selectionOptions } from "./points.ts";
import { repairTools } from "./repair-tools.ts";
import { jsonLine, operandsOf, pour, runToolBox, type Tool, type ToolCommandOptions } from "./tool.ts";
import { verifyTool } from "./verify-tool.ts";

const json: OptionSpec = { name: "json", doc: "One JSON value a line" };
const LOGS = "FILE|DIR ...";

const dump: Tool = {
  name: "dump",
  operands: LOGS,
  does: "Lists the transactions",
  options: [...selectionOptions, json],
  run: (line, terminal) => list(line, terminal, operandsOf(line, "FILE|DIR"), readSelection(line)),
};

const grep: Tool = {
  name: "grep",
  operands: `PATTERN ${LOGS}`,
  does: "Lists the transactions in whose line a pattern is found",
  options: [
    { name: "ignore-case", short: "i", doc: "Capital letters are as good as small ones" },
    ...selectionOptions,
    json,
  ],
  run(line, terminal) {
    const [pattern = "", ...places] = operandsOf(line, "PATTERN", "FILE|DIR");
    return list(line, terminal, places, {
      ...readSelection(line),
      pattern: patternOf(pattern, line.has("ignore-case")),
    });
  },
};

const follow: Tool = {
  name: "follow",
  operands: "DIR",
  does: "Shows what a running server writes to its log, until Ctrl-C",
  options: [...selectionOptions, json],
  async run(line, terminal) {
    const [place = ""] = operandsOf(line, "DIR");
    const disk = new NodeDisk();
    const directory = await versionDirectory(disk, place);
    if (directory === undefined)
      throw new UsageError(`${place} is a file. Name the directory: a log goes on in the next file.`);
    const stop = new AbortController();
    const forget = terminal.onStopSignal(() => stop.abort());
    const keep = keeper(readSelection(line), line.has("json"));
    try {
      await pour(
        followLog({ disk, clock: new NodeClock(), directory, signal: stop.signal, keep }),
        terminal,
        (text) => text,
      );
    } finally {
      forget();
    }
    return ExitCode.ok;
  },
};

const tools: readonly Tool[] = [dump, verifyTool, ...repairTools, grep, follow, ...pastTools];

export const logCommand = (options: ToolCommandOptions): Promise<ExitCode> =>
  runToolBox(
    {
      name: "log",
      does: "Tells what the transaction logs of a server hold, Apache's or ours, and mends them.",
      tools,
      more: "DIR is a data directory, or the version-2\nin it. docs/files.md has examples.",
    },
    options,
  );

async function list(
  line: CommandLine,
  terminal: Terminal,
  places: readonly string[],
  selection: Selection,
): Promise<ExitCode> {
  const disk = new NodeDisk();
  const textOf = keeper(selection, line.has("json"));
  const lines = new LineBuffer();
  let isGood = true;
  for (const path of await logFilesAt(disk, places)) {
    const reading = readLogFile({
      disk,
      path,
      keep(entry, zxid, offset) {
        const text = textOf(entry, zxid, offset);
        return text === undefined ? undefined : lines.add(text);
      },
    });
    const end = await pour(reading, terminal, (bytes) => bytes);
    if (end === undefined || !(await terminal.pour(lines.take() ?? ""))) return ExitCode.ok;
    if (end.kind !== "complete") terminal.complain(`${path}: ${endText(end)}.\n`);
    const tail = await tailOf(disk, path, end);
    if (tail?.intact) terminal.complain(`${path}: ${intactText(tail.intact)}. They are not listed.\n`);
    if (isDamaged(end)) terminal.complain(`vivarium log verify ${path} tells what is behind it.\n`);
    isGood &&= !isDamaged(end) && !tail?.intact;
    // Ctrl-C has its turn between two files.
    await setImmediate();
  }
  return isGood ? ExitCode.ok : ExitCode.unexpected;
}

function keeper(selection: Selection, asJson: boolean): Parameters<typeof readLogFile<string>>[0]["keep"] {
  const isAll = Object.values(selection).every((each) => each === undefined);
  return (entry, zxid, offset) => {
    const { txn, problem } = recordOf(entry, zxid, offset);
    if (txn === undefined) {
      return asJson
        ? jsonLine({ zxid: zxidText(zxid), offset, problem })
        : `zxid ${zxidText(zxid)} at byte ${offset}: ${problem}\n`;
    }
    if (!isAll && !isSelected(txn, selection)) return undefined;
    return asJson ? jsonLine(txnFields(txn)) : `${txnText(txn)}\n`;
  };
}

function patternOf(text: string, ignoresCase: boolean): RegExp {
  try {
    return new RegExp(text, ignoresCase ? "iu" : "u");
  } catch (error) {
    throw new UsageError(`${(error as Error).message}.`);
  }
}
