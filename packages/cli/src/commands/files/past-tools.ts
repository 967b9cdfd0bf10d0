/** `vivarium log history`, `diff` and `undo`: what a node and a subtree were, and how they get back there. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FileMode, NodeDisk } from "@vivarium/core/runtime";
import {
  changeFields,
  changeText,
  type DataFiles,
  historyOf,
  PastTree,
  versionDirectory,
  zxidAt,
  zxidText,
} from "@vivarium/server/internal/data-files";
import { type CommandLine, type OptionSpec, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { sequenceArguments, sequenceOption } from "../sequence-option.ts";
import { differenceFields, differencesBetween, differenceText } from "./differences.ts";
import { readPath, readPoint } from "./points.ts";
import { jsonLine, operandsOf, pour, type Tool } from "./tool.ts";

const json: OptionSpec = { name: "json", doc: "One JSON value a line" };
const logDir: OptionSpec = {
  name: "log-dir",
  value: "DIR",
  doc: "Where the logs are, if dataLogDir says another place",
};

const history: Tool = {
  name: "history",
  operands: "PATH DIR",
  does: "Tells who changed a node, when, from what to what",
  options: [logDir, json],
  async run(line, terminal) {
    const { path, files } = await subjectOf(line);
    const asJson = line.has("json");
    let count = 0;
    const damages = await pour(historyOf(files, path), terminal, (change) => {
      count++;
      return asJson ? jsonLine(changeFields(change)) : `${changeText(change)}\n`;
    });
    if (damages === undefined) return ExitCode.ok;
    for (const damage of damages) terminal.complain(`${damage}.\n`);
    if (count === 0) terminal.complain(`No transaction in ${files.logs} has changed ${path}.\n`);
    return damages.length === 0 ? ExitCode.ok : ExitCode.unexpected;
  },
};

const diff: Tool = {
  name: "diff",
  operands: "PATH DIR",
  does: "Tells how a subtree differs between two points in time",
  options: [
    { name: "from", value: "POINT", doc: "A zxid such as 0x1a0000002f, or a time such as 2026-12-19T03:00Z" },
    { name: "to", value: "POINT", doc: "The same; default the log's end" },
    logDir,
    json,
  ],
  async run(line, terminal) {
    const { path, files } = await subjectOf(line);
    const from = await pointOf(files, line, "from");
    const to = line.has("to") ? await pointOf(files, line, "to") : await zxidAt(files, Number.POSITIVE_INFINITY);
    if (to < from) throw new UsageError(`--from ${zxidText(from)} lies after ${zxidText(to)}, where it is to end.`);
    const tree = await PastTree.load(files, from);
    const before = tree.subtree(path);
    await tree.goOn(to);
    const differences = differencesBetween(before, tree.subtree(path));
    for (const each of differences) {
      terminal.print(line.has("json") ? jsonLine(differenceFields(each)) : differenceText(each));
    }
    if (differences.length === 0) terminal.complain(`${path} is the same.\n`);
    return ExitCode.ok;
  },
};

const undo: Tool = {
  name: "undo",
  operands: "PATH DIR",
  does: "Brings a subtree back to what it was, or writes that down",
  options: [
    { name: "to", value: "POINT", doc: "The last transaction that is to count: a zxid, or a time" },
    {
      name: "server",
      short: "s",
      value: "HOSTS",
      doc: "Change it there, after showing what and asking; otherwise it is written as JSON",
    },
    { name: "yes", doc: "With --server: without asking" },
    sequenceOption,
    logDir,
  ],
  async run(line, terminal) {
    const { path, files } = await subjectOf(line);
    const { storedTreeText } = await import("../../shell/index.ts");
    const zxid = await pointOf(files, line, "to");
    const nodes = (await PastTree.load(files, zxid)).subtree(path);
    if (nodes.size === 0) {
      terminal.complain(`vivarium log undo: there was no ${path} at ${zxidText(zxid)}. Nothing was changed.\n`);
      return ExitCode.unexpected;
    }
    let text = "";
    for await (const piece of storedTreeText(() => [[...nodes.values()]], { top: path })) text += piece;
    const server = line.value("server");
    if (server !== undefined) return applyThere(server, path, text, line, terminal);
    terminal.print(text);
    return ExitCode.ok;
  },
};

export const pastTools: readonly Tool[] = [history, diff, undo];

/** By the shell's `apply`, which shows the changes and asks. */
async function applyThere(
  server: string,
  path: string,
  text: string,
  line: CommandLine,
  terminal: Terminal,
): Promise<ExitCode> {
  const { runShell } = await import("../../shell/index.ts");
  const folder = await mkdtemp(join(tmpdir(), "vivarium-undo-"));
  try {
    const file = join(folder, "tree.json");
    await writeFile(file, text, { mode: FileMode.secretFile });
    const apply = ["apply", file, "--under", path, "--prune", ...sequenceArguments(line)];
    const words = ["--server", server, ...(line.has("yes") ? ["--yes"] : []), ...apply];
    const { stdin, stdout, stderr } = process;
    const onStopSignal = terminal.onStopSignal.bind(terminal);
    return (await runShell({ words, input: stdin, output: stdout, errors: stderr, onStopSignal })) as ExitCode;
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function subjectOf(line: CommandLine): Promise<{ path: string; files: DataFiles }> {
  const [path = "", place = ""] = operandsOf(line, "PATH", "DIR");
  return { path: readPath(path), files: await dataFiles(place, line.value("log-dir")) };
}

/** @throws UsageError for files */
export async function dataFiles(place: string, logPlace = place): Promise<DataFiles> {
  const disk = new NodeDisk();
  const [snapshots, logs] = [await versionDirectory(disk, place), await versionDirectory(disk, logPlace)];
  if (snapshots === undefined || logs === undefined) throw new UsageError("name the data directory, not a file in it.");
  return { disk, snapshots, logs };
}

async function pointOf(files: DataFiles, line: CommandLine, name: string): Promise<number> {
  const text = line.value(name);
  if (text === undefined) throw new UsageError(`--${name} is missing: a zxid such as 0x1a0000002f, or a time.`);
  const point = readPoint(text);
  return "zxid" in point ? point.zxid : zxidAt(files, point.wallMs);
}
