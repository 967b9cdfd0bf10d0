/** `vivarium log history`, `diff` and `undo`: show past states of a node or subtree, and revert to them. */

import { Writable } from "node:stream";
import { NodeDisk } from "@vivarium/core/runtime";
import {
  changeFields,
  changeText,
  type DataFiles,
  findDeleteSeries,
  historyOf,
  type NodeEntry,
  PastTree,
  versionDirectory,
  zxidAt,
  zxidText,
} from "@vivarium/server/internal/data-files";
import { StorageError } from "@vivarium/server/internal/storage";
import { writeEntries } from "@vivarium/tree-sync";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { RestoreSource } from "../../shell/index.ts";
import { applyArguments, readIdentity, rejectChroot } from "../client-options.ts";
import { readPoint } from "../times.ts";
import { differenceFields, differencesBetween, differenceText } from "./differences.ts";
import { jsonLine, streamOutput } from "./output.ts";
import { reportDeletes } from "./partial-restore.ts";
import { readPath } from "./transaction-filters.ts";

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
  const { requireSameEnsemble, storedSource } = await import("../../shell/index.ts");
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
  if (server !== undefined) {
    const checkEnsemble: RestoreSource["checkEnsemble"] = line.has("another-ensemble")
      ? undefined
      : (shell) => requireSameEnsemble(shell, { name: "The log", subtree: path, zxid, trees: treesOf(files, tree) });
    return applyToEnsemble(server, path, { ...source, checkEnsemble }, invocation);
  }
  let text = "";
  for await (const chunk of writeEntries(source.entries, false)) text += chunk;
  terminal.print(text);
  return ExitCode.ok;
}

/** Yields the past tree, and then the latest one, because the change to undo may have deleted all the old nodes. */
async function* treesOf(files: DataFiles, tree: PastTree) {
  yield batchesOf(tree);
  try {
    await tree.advanceTo(await zxidAt(files, Number.POSITIVE_INFINITY));
  } catch (error) {
    // With damage after the point, the ensemble stays unrecognized.
    if (error instanceof StorageError) return;
    throw error;
  }
  yield batchesOf(tree);
}

const NODES_PER_TURN = 5000;

/** Yields to the event loop between batches, so that the session stays alive while a large tree is read. */
async function* batchesOf(tree: PastTree) {
  const batch: NodeEntry[] = [];
  for (const node of tree.entries("/")) {
    if (batch.push(node) < NODES_PER_TURN) continue;
    yield batch.splice(0);
    await new Promise(setImmediate);
  }
  yield batch;
}

/** Runs the shell's `apply`, which shows the changes and asks for confirmation. */
async function applyToEnsemble(
  server: string,
  path: string,
  source: RestoreSource,
  { line, terminal, output = process.stdout }: Invocation,
): Promise<ExitCode> {
  const { restoreCommands, runShell } = await import("../../shell/index.ts");
  const apply = ["apply", "the log", "--under", path, "--prune", ...applyArguments(line)];
  const args = ["--server", server, ...(line.has("yes") ? ["--yes"] : []), ...apply];
  const client = await readIdentity(line);
  const errors = new Writable({
    write(chunk: Buffer, _, done) {
      terminal.printError(chunk.toString());
      done();
    },
  });
  const onStopSignal = terminal.onStopSignal.bind(terminal);
  const overrides = restoreCommands(source);
  return (await runShell({ args, client, input: process.stdin, output, errors, onStopSignal, overrides })) as ExitCode;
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
