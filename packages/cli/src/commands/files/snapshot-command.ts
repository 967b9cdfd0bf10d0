/** `vivarium snapshot`: what snapshot files hold, Apache's or ours, however they are compressed. */

import { escapeControls } from "@vivarium/core/base";
import { NodeDisk } from "@vivarium/core/runtime";
import {
  aclText,
  compareSnapshots,
  dataText,
  type NodeEntry,
  pathText,
  readEntries,
  type SnapshotFacts,
  sessionText,
  snapshotFileAt,
  summarize,
  timeText,
  zxidText,
} from "@vivarium/server/internal/data-files";
import { compressionOf } from "@vivarium/server/internal/storage";
import { type CommandLine, type OptionSpec, UsageError, wholeNumber } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { tableText } from "../members/table-text.ts";
import { differenceFields, differenceText, nodeFields } from "./differences.ts";
import { readPath } from "./points.ts";
import { verifySnapshots } from "./snapshot-verify.ts";
import { jsonLine, operandsOf, pour, runToolBox, type Tool, type ToolCommandOptions } from "./tool.ts";

const json: OptionSpec = { name: "json", doc: "One JSON value a line" };
const SNAPSHOT = "FILE|DIR";
const disk = new NodeDisk();
const path: OptionSpec = { name: "path", short: "p", value: "PATH", doc: "Only this node and what is below it" };

const info: Tool = {
  name: "info",
  operands: SNAPSHOT,
  does: "Tells whether a snapshot is whole, and what is in it",
  options: [json],
  async run(line, terminal) {
    const file = await fileOf(line);
    const { facts, subtrees } = await summarize({ disk, path: file, depth: 0 });
    const fields = factFields(facts, {
      file,
      sizeBytes: (await disk.stat(file))?.sizeBytes ?? 0,
      compression: compressionOf(file) || "none",
      dataBytes: subtrees[0]?.dataBytes ?? 0,
    });
    const lines = Object.entries(fields).map(([name, value]) => `${name.padEnd(12)} ${value ?? "-"}\n`);
    terminal.print(line.has("json") ? jsonLine(fields) : lines.join(""));
    return ExitCode.ok;
  },
};

const tree: Tool = {
  name: "tree",
  operands: SNAPSHOT,
  does: "Lists the nodes with their data",
  options: [path, { name: "long", short: "l", doc: "With versions, zxids, times, owners and ACLs" }, json],
  async run(line, terminal) {
    const file = await fileOf(line);
    const textOf = line.has("json")
      ? (node: NodeEntry) => jsonLine({ path: node.path, ...nodeFields(node) })
      : line.has("long")
        ? longText
        : ({ path, data }: NodeEntry) => `${pathText(path)} ${dataText(data)}\n`;
    await pour(entriesBelow(file, topOf(line)), terminal, textOf);
    return ExitCode.ok;
  },
};

const diff: Tool = {
  name: "diff",
  operands: "LEFT RIGHT",
  does: "Tells how two snapshots differ: + only right, - only left, ~ both. Ends with 1 when they do",
  options: [path, { name: "stat", doc: "Also versions, zxids and times" }, json],
  async run(line, terminal) {
    const places = operandsOf(line, "LEFT", "RIGHT");
    const [left = "", right = ""] = await Promise.all(places.map((place) => snapshotFileAt(disk, place)));
    const withStat = line.has("stat");
    let count = 0;
    const top = topOf(line);
    await pour(compareSnapshots({ disk, left, right, top, withStat }), terminal, (each) => {
      count++;
      return line.has("json") ? jsonLine(differenceFields(each)) : differenceText(each, withStat);
    });
    return count === 0 ? ExitCode.ok : ExitCode.unexpected;
  },
};

const exportTree: Tool = {
  name: "export",
  operands: SNAPSHOT,
  does: "Writes the nodes as the shell's import, plan and apply read them",
  options: [path, { name: "yaml", short: "y", doc: "As YAML" }],
  async run(line, terminal) {
    const file = await fileOf(line);
    const { storedTreeText } = await import("../../shell/index.ts");
    const top = topOf(line);
    async function* texts() {
      const nodes = () => entriesBelow(file, top);
      for await (const text of storedTreeText(nodes, { top, yaml: line.has("yaml") })) yield [text];
    }
    await pour(texts(), terminal, (text) => text);
    return ExitCode.ok;
  },
};

const orders = ["path", "nodes", "bytes"] as const;

const summary: Tool = {
  name: "summary",
  operands: SNAPSHOT,
  does: "Tells where the nodes and the bytes are",
  options: [
    path,
    { name: "depth", value: "N", doc: "How many levels below it get a line each (default 1)" },
    { name: "sort", value: "BY", doc: "path (default), nodes or bytes: the largest first" },
    json,
  ],
  async run(line, terminal) {
    const file = await fileOf(line);
    const depth = wholeNumber(line, { name: "depth", from: 0, to: 1000, otherwise: 1 });
    const by = line.value("sort") ?? "path";
    const order = orders.find((each) => each === by);
    if (order === undefined) throw new UsageError(`--sort ${by} is none of ${orders.join(", ")}.`);
    const { subtrees } = await summarize({ disk, path: file, top: topOf(line), depth });
    if (subtrees.length === 0) throw noNode(file, topOf(line));
    const rows = [...subtrees];
    if (order !== "path") {
      const field = order === "nodes" ? "nodes" : "dataBytes";
      rows.sort((a, b) => b[field] - a[field]);
    }
    if (line.has("json")) for (const row of rows) terminal.print(jsonLine(row));
    else {
      const cells = rows.map((row) => [row.nodes, row.dataBytes, row.children, pathText(row.path)]);
      terminal.print(tableText(["nodes", "bytes", "children", "path"], cells));
    }
    return ExitCode.ok;
  },
};

const tools: readonly Tool[] = [info, verifySnapshots, tree, summary, diff, exportTree];

export const snapshotCommand = (options: ToolCommandOptions): Promise<ExitCode> =>
  runToolBox(
    {
      name: "snapshot",
      does: "Tells what the snapshots of a server hold, Apache's or ours, plain or compressed.",
      tools,
      more: "DIR stands for the\nnewest snapshot in a data directory. docs/files.md has examples.",
    },
    options,
  );

const topOf = (line: CommandLine): string => readPath(line.value("path") ?? "/");
const noNode = (file: string, top: string) =>
  new UsageError(`${file} has no ${top}. What came after a snapshot is in the log.`);

/** An export of nothing must not look like an empty tree. @throws UsageError */
async function* entriesBelow(file: string, top: string) {
  let count = 0;
  for await (const batch of readEntries(disk, file, top)) {
    count += batch.length;
    yield batch;
  }
  if (count === 0) throw noNode(file, top);
}

async function fileOf(line: CommandLine): Promise<string> {
  const [place = ""] = operandsOf(line, SNAPSHOT);
  return snapshotFileAt(disk, place);
}

function factFields(facts: SnapshotFacts, more: object): Readonly<Record<string, unknown>> {
  const { nodeCount, sessions, aclCount, digest, lastZxid } = facts;
  return {
    ...more,
    nodes: nodeCount,
    sessions: sessions.size,
    acls: aclCount,
    lastZxid: lastZxid === null ? null : zxidText(lastZxid),
    digest: digest === null ? null : digest.treeDigest.toString(16),
    digestZxid: digest === null ? null : zxidText(digest.zxid),
  };
}

function longText({ path, data, acl, kind, ttlMs, stat }: NodeEntry): string {
  const owner =
    kind === "ephemeral" ? ` ${sessionText(stat.ephemeralOwner)}` : ttlMs === undefined ? "" : ` ${ttlMs} ms`;
  const facts = [
    `${kind === "normal" ? "" : `${kind}${owner}  `}created ${timeText(stat.ctime)} ${zxidText(stat.czxid)}`,
    `changed ${timeText(stat.mtime)} ${zxidText(stat.mzxid)}`,
    `children changed ${zxidText(stat.pzxid)}`,
    `version ${stat.version}, children ${stat.cversion}, ACL ${stat.aversion}`,
    `acl ${acl.map((each) => escapeControls(aclText(each))).join(",")}`,
  ];
  return `${pathText(path)} ${dataText(data)}\n  ${facts.join("\n  ")}\n`;
}
