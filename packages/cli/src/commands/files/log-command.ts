/** `vivarium log dump`, `grep` and `follow`: print the transactions in Vivarium or Apache ZooKeeper logs. */
import { setImmediate } from "node:timers/promises";
import type { Zxid } from "@vivarium/core/protocol";
import { NodeClock, NodeDisk } from "@vivarium/core/runtime";
import {
  endText,
  followLog,
  isDamaged,
  LineBuffer,
  LogWalk,
  logFilesAt,
  readLogFile,
  recordOf,
  type Selection,
  selectedPart,
  txnFields,
  txnText,
  versionDirectory,
  zxidText,
} from "@vivarium/server/internal/data-files";
import { intactText, LogContinuity, tailOf } from "@vivarium/server/internal/storage";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { jsonLine, streamOutput } from "./output.ts";
import { readSelection } from "./transaction-filters.ts";

/** `vivarium log dump` */
export async function dumpLog({ line, terminal }: Invocation): Promise<ExitCode> {
  return list(line, terminal, line.operands, readSelection(line));
}

/** `vivarium log grep` */
export async function grepLog({ line, terminal }: Invocation): Promise<ExitCode> {
  const [pattern = "", ...paths] = line.operands;
  return list(line, terminal, paths, {
    ...readSelection(line),
    pattern: patternOf(pattern, line.has("ignore-case")),
  });
}

/** `vivarium log follow` */
export async function tailLog({ line, terminal }: Invocation): Promise<ExitCode> {
  const [path = ""] = line.operands;
  const disk = new NodeDisk();
  const directory = await versionDirectory(disk, path);
  if (directory === undefined)
    throw new UsageError(`${path} is a file. Pass its directory, because the log continues in new files.`);
  const stop = new AbortController();
  const unsubscribe = terminal.onStopSignal(() => stop.abort());
  const keep = createFormatter(readSelection(line), line.has("json"));
  try {
    await streamOutput(
      followLog({ disk, clock: new NodeClock(), directory, signal: stop.signal, keep }),
      terminal,
      (text) => text,
    );
  } finally {
    unsubscribe();
  }
  return ExitCode.ok;
}

async function list(
  line: CommandLine,
  terminal: Terminal,
  paths: readonly string[],
  selection: Selection,
): Promise<ExitCode> {
  const disk = new NodeDisk();
  const textOf = createFormatter(selection, line.has("json"));
  const lines = new LineBuffer();
  let isIntact = true;
  const reportMissing = (where: string, problem: string, after: Zxid, through: Zxid): void => {
    if (through < (selection.fromZxid ?? 0) || after >= (selection.toZxid ?? Number.POSITIVE_INFINITY)) return;
    terminal.printError(`${where}: ${problem}; those transactions are not listed.\n`);
    isIntact = false;
  };
  for (const { files, directory } of await Promise.all(paths.map((path) => sourceAt(disk, path)))) {
    // Only a directory is expected to have no gaps.
    const walk =
      directory === undefined
        ? undefined
        : new LogWalk(await LogContinuity.read(disk, { logs: directory, snapshots: directory }));
    for (const path of files) {
      const reading = readLogFile({
        disk,
        path,
        keep(entry, zxid, offset) {
          const step = walk?.record(entry, zxid);
          if (step?.kind === "gap") reportMissing(path, step.gap.reason, step.gap.after, step.gap.through);
          const text = textOf(entry, zxid, offset);
          return text === undefined ? undefined : lines.add(text);
        },
      });
      const end = await streamOutput(reading, terminal, (bytes) => bytes);
      if (end === undefined || !(await terminal.writeBulk(lines.take() ?? ""))) return ExitCode.ok;
      if (end.kind !== "complete") terminal.printError(`${path}: ${endText(end)}.\n`);
      const tail = await tailOf(disk, path, end);
      if (tail?.intact) terminal.printError(`${path}: ${intactText(tail.intact)}. They are not listed.\n`);
      if (isDamaged(end)) terminal.printError(`Run vivarium log verify ${path} for details.\n`);
      isIntact &&= !isDamaged(end) && !tail?.intact;
      // Yield to the event loop between files, so that Ctrl-C is handled.
      await setImmediate();
    }
    if (directory === undefined || walk === undefined) continue;
    const last = walk.last ?? 0;
    const lost = walk.damageAtEnd(directory)?.problem ?? walk.continuity.gapAtEnd(last)?.reason;
    if (lost !== undefined) reportMissing(directory, lost, last, Number.POSITIVE_INFINITY);
  }
  return isIntact ? ExitCode.ok : ExitCode.unexpected;
}

async function sourceAt(disk: NodeDisk, path: string): Promise<{ files: string[]; directory: string | undefined }> {
  return { files: await logFilesAt(disk, [path]), directory: await versionDirectory(disk, path) };
}

function createFormatter(selection: Selection, asJson: boolean): Parameters<typeof readLogFile<string>>[0]["keep"] {
  const isUnfiltered = Object.values(selection).every((filter) => filter === undefined);
  return (entry, zxid, offset) => {
    const { txn, problem } = recordOf(entry, zxid, offset);
    if (txn === undefined) {
      return asJson
        ? jsonLine({ zxid: zxidText(zxid), offset, problem })
        : `zxid ${zxidText(zxid)} at byte ${offset}: ${problem}\n`;
    }
    const part = isUnfiltered ? txn : selectedPart(txn, selection);
    if (part === undefined) return undefined;
    return asJson ? jsonLine(txnFields(part)) : `${txnText(part)}\n`;
  };
}

function patternOf(text: string, ignoresCase: boolean): RegExp {
  try {
    // regex-exception: the operator types the pattern.
    return new RegExp(text, ignoresCase ? "iu" : "u");
  } catch (error) {
    throw new UsageError(`${(error as Error).message}.`);
  }
}
