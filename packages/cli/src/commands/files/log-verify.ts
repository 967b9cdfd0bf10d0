import { isProgrammingError } from "@vivarium/core/base";
import { NodeDisk } from "@vivarium/core/runtime";
import {
  type DataFiles,
  endText,
  type LogFindings,
  type LogReport,
  timeText,
  verifyLogDigests,
  verifyLogs,
  verifyWithoutLogs,
  versionDirectory,
  zxidText,
} from "@vivarium/server/internal/data-files";
import { listLogs, listSnapshots, readWatermark, StorageError } from "@vivarium/server/internal/storage";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { jsonLine } from "./output.ts";

/** `vivarium log verify`. Exit codes: 0 healthy, 1 damaged, 5 could not check. */
export async function verifyLogCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const targets = line.operands;
  let isDamaged = false;
  let isChecked = true;
  try {
    for await (const { problems, unchecked } of verify(targets, line, terminal)) {
      isDamaged ||= problems.length > 0;
      isChecked &&= unchecked.length === 0;
    }
  } catch (error) {
    const isUnreadable = error instanceof StorageError || (error instanceof Error && "syscall" in error);
    if (!isUnreadable || isProgrammingError(error)) throw error;
    terminal.printError(`vivarium log verify: could not check: ${error.message}\n`);
    isChecked = false;
  }
  if (isDamaged) return ExitCode.unexpected;
  return isChecked ? ExitCode.ok : ExitCode.couldNotCheck;
}

/** Prints each report and yields its findings. */
async function* verify(targets: readonly string[], line: CommandLine, terminal: Terminal): AsyncGenerator<LogFindings> {
  const disk = new NodeDisk();
  const dataDir = line.value("data-dir");
  const snapshots = dataDir === undefined ? undefined : await versionDirectory(disk, dataDir);
  if (dataDir !== undefined && snapshots === undefined)
    throw new UsageError(`--data-dir ${dataDir} is not a directory.`);
  const files: string[] = [];
  const directories: string[] = [];
  for (const target of targets) {
    const directory = await versionDirectory(disk, target);
    const logs = directory === undefined ? [target] : (await listLogs(disk, directory)).map(({ path }) => path);
    files.push(...logs);
    if (directory !== undefined && logs.length > 0) directories.push(directory);
    if (directory === undefined || logs.length > 0) continue;
    // A server with a separate dataLogDir is expected to have no logs in its dataDir.
    const { isSplit } = await readWatermark(disk, { logs: directory, snapshots: directory });
    const isDataDir = isSplit && (await listSnapshots(disk, directory)).length > 0;
    const findings: LogFindings = isDataDir
      ? { problems: [], unchecked: [], notes: [] }
      : await verifyWithoutLogs(disk, directory, { snapshots });
    findings.unchecked.push("there is no transaction log; if zoo.cfg has a dataLogDir, name that directory");
    const text = `${directory}: no log files${findingsText(findings)}\n`;
    terminal.print(line.has("json") ? jsonLine({ file: directory, records: 0, ...findings }) : text);
    yield findings;
  }
  let isIntact = true;
  for await (const report of verifyLogs(disk, files, { snapshots })) {
    isIntact &&= report.problems.length === 0;
    terminal.print(line.has("json") ? jsonLine(reportFields(report)) : reportText(report));
    yield report;
  }
  // Skip the log replay if damage was found, because it would only fail at the same place.
  for (const logs of isIntact ? directories : []) {
    const findings = await digestFindings({ disk, logs, snapshots: snapshots ?? logs });
    if (findings === null) continue;
    const text = `${logs}: digests${findingsText(findings)}\n`;
    terminal.print(line.has("json") ? jsonLine({ file: logs, records: 0, ...findings }) : text);
    yield findings;
  }
}

/** Replays the log onto a snapshot and compares the digests. Returns null if they match. */
async function digestFindings(files: DataFiles): Promise<LogFindings | null> {
  if ((await listSnapshots(files.disk, files.snapshots)).length === 0) {
    const { watermark, isSplit } = await readWatermark(files.disk, files);
    const text = "there is no snapshot to replay the log onto, so the digests were not compared";
    if (watermark !== null && !isSplit) return { problems: [], unchecked: [text], notes: [] };
    // A dataLogDir never has snapshots, so it is checked like single log files.
    return { problems: [], unchecked: [], notes: [`${text}; name dataDir with --data-dir`] };
  }
  const { outcome, detail } = await verifyLogDigests(files);
  if (outcome === "healthy") return null;
  return outcome === "damaged"
    ? { problems: [detail], unchecked: [], notes: [] }
    : { problems: [], unchecked: [detail], notes: [] };
}

function reportText(report: LogReport): string {
  const { file, records, first, last, end, problems, unchecked } = report;
  const timeSuffix = (wallMs: number | undefined): string => (wallMs === undefined ? "" : ` (${timeText(wallMs)})`);
  const span =
    first === null || last === null
      ? ""
      : `, ${zxidText(first.zxid)}${timeSuffix(first.wallMs)} to ${zxidText(last.zxid)}${timeSuffix(last.wallMs)}`;
  const ending = problems.length + unchecked.length === 0 ? `; ${endText(end)}` : "";
  return `${file}: ${records} transactions${span}${ending}${findingsText(report)}\n`;
}

function findingsText({ problems, unchecked, notes }: LogFindings): string {
  return [
    ...problems.map((text) => `\n  ! ${text}`),
    ...unchecked.map((text) => `\n  ? could not check: ${text}`),
    ...notes.map((text) => `\n  note: ${text}`),
  ].join("");
}

function reportFields({ first, last, end, ...report }: LogReport): object {
  const position = (record: LogReport["first"]) =>
    record === null
      ? null
      : { zxid: zxidText(record.zxid), ...(record.wallMs === undefined ? {} : { time: timeText(record.wallMs) }) };
  return { ...report, first: position(first), last: position(last), end: { ...end, text: endText(end) } };
}
