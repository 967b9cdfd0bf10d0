/** `vivarium log history`, `diff` and `undo`: show past states of a node or subtree, and revert to them. */

import { NodeDisk } from "@vivarium/core/runtime";
import {
  changeFields,
  changeText,
  type DataFiles,
  findDeleteSeries,
  historyOf,
  PastTree,
  versionDirectory,
  zxidAt,
  zxidText,
} from "@vivarium/server/internal/data-files";
import { type Source, writeEntries } from "@vivarium/tree-sync";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { identityArguments, rejectChroot, sequenceArguments } from "../client-options.ts";
import { differenceFields, differencesBetween, differenceText } from "./differences.ts";
import { jsonLine, streamOutput } from "./output.ts";
import { reportDeletes } from "./partial-restore.ts";
import { readPath, readPoint } from "./transaction-filters.ts";

export async function showHistory({ line, terminal }: Invocation): Promise<ExitCode> {
  const { path, files } = await readPathAndFiles(line);
  const asJson = line.has("json");
  let count = 0;
  const problems = await streamOutput(historyOf(files, path), terminal, (change) => {
    count++;
    return asJson ? jsonLine(changeFields(change)) : `${changeText(change)}\n`;
  });
  if (problems === undefined) return ExitCode.ok;
  for (const damage of problems) terminal.printError(`${damage}.\n`);
  if (count === 0) terminal.printError(`No transaction in ${files.logs} has changed ${path}.\n`);
  return problems.length === 0 ? ExitCode.ok : ExitCode.unexpected;
}

export async function diffHistory({ line, terminal }: Invocation): Promise<ExitCode> {
  const { path, files } = await readPathAndFiles(line);
  const from = await pointOf(files, line, "from");
  const to = line.has("to") ? await pointOf(files, line, "to") : await zxidAt(files, Number.POSITIVE_INFINITY);
  if (to < from) throw new UsageError(`--from ${zxidText(from)} is after the end point ${zxidText(to)}.`);
  const tree = await PastTree.load(files, from);
  const before = tree.subtree(path);
  await tree.advanceTo(to);
  const differences = differencesBetween(before, tree.subtree(path));
  for (const difference of differences) {
    terminal.print(line.has("json") ? jsonLine(differenceFields(difference)) : differenceText(difference));
  }
  if (differences.length === 0) terminal.printError(`${path} is unchanged.\n`);
  return ExitCode.ok;
}

export async function undoChanges(invocation: Invocation): Promise<ExitCode> {
  const { line, terminal } = invocation;
  const { path, files } = await readPathAndFiles(line);
  const server = line.value("server");
  if (server !== undefined) rejectChroot(server);
  const { storedSource } = await import("../../shell/index.ts");
  const zxid = await pointOf(files, line, "to");
  const tree = await PastTree.load(files, zxid);
  const source = await storedSource((top) => [[...tree.subtree(top).values()]], path);
  if (source.entries.size === 0) {
    terminal.printError(`vivarium log undo: ${path} did not exist at ${zxidText(zxid)}. Nothing was changed.\n`);
    return ExitCode.unexpected;
  }
  const print = (message: string) => terminal.printError(`vivarium log undo: ${message}\n`);
  if (!reportDeletes(await findDeleteSeries(files, path, zxid), { isAllowed: line.has("allow-partial"), print }))
    return ExitCode.unexpected;
  if (server !== undefined) return applyToEnsemble(server, path, source, invocation);
  let text = "";
  for await (const chunk of writeEntries(source.entries, false)) text += chunk;
  terminal.print(text);
  return ExitCode.ok;
}

/** Runs the shell's `apply`, which shows the changes and asks for confirmation. */
async function applyToEnsemble(
  server: string,
  path: string,
  source: Source,
  { line, terminal, output = process.stdout }: Invocation,
): Promise<ExitCode> {
  const { restoreCommands, runShell } = await import("../../shell/index.ts");
  const apply = ["apply", "the log", "--under", path, "--prune", ...sequenceArguments(line)];
  const args = ["--server", server, ...identityArguments(line), ...(line.has("yes") ? ["--yes"] : []), ...apply];
  const { stdin, stderr } = process;
  const onStopSignal = terminal.onStopSignal.bind(terminal);
  const overrides = restoreCommands(source);
  return (await runShell({ args, input: stdin, output, errors: stderr, onStopSignal, overrides })) as ExitCode;
}

async function readPathAndFiles(line: CommandLine): Promise<{ path: string; files: DataFiles }> {
  const [path = "", dataDir = ""] = line.operands;
  return { path: readPath(path), files: await dataFiles(dataDir, line.value("log-dir")) };
}

/**
 * Locates the snapshot and log directories of a server.
 * @throws UsageError if a path is a file instead of a directory
 */
export async function dataFiles(dataDir: string, logDir = dataDir): Promise<DataFiles> {
  const disk = new NodeDisk();
  const [snapshots, logs] = [await versionDirectory(disk, dataDir), await versionDirectory(disk, logDir)];
  if (snapshots === undefined || logs === undefined) throw new UsageError("expected a data directory, not a file.");
  return { disk, snapshots, logs };
}

async function pointOf(files: DataFiles, line: CommandLine, name: string): Promise<number> {
  const point = readPoint(line.value(name) ?? "");
  return "zxid" in point ? point.zxid : zxidAt(files, point.wallMs);
}
