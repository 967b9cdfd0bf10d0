import { childPath, NoNodeError } from "@vivarium/client";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { value } from "../results/result.ts";
import { sessionText } from "../results/stat-text.ts";
import { childrenTable } from "./children-table.ts";
import { type Command, command, type Shell } from "./command.ts";
import { booleanFlag, integer, optional, path, required, text, valueFlag } from "./parameters.ts";
import { mapExisting, mapPipelined, readNodes, walk } from "./walk.ts";

const tree = command({
  name: "tree",
  topic: "trees",
  stopsWithoutReader: true,
  description: "Prints a subtree as a diagram. A depth of 0 means no limit.",
  args: { path: optional(path), depth: optional(integer("levels", 0)) },
  flags: {},
  example: "tree /app 2",
  async *run({ path, depth = 0 }, shell) {
    const top = shell.resolve(path);
    const { children } = await shell.zk.listChildren(top, { signal: shell.signal }).all();
    yield value(".");
    let count = 0;
    for await (const { path, name, level } of walkDepthFirst(shell, { parent: top, children, level: 1, depth })) {
      shell.progress.count(++count, "nodes read");
      yield value(path, `${"│   ".repeat(level - 1)}├── ${name}`);
    }
  },
});

/** Yields nodes in depth-first pre-order. Nodes that are deleted during the traversal are skipped. */
async function* walkDepthFirst(
  shell: Shell,
  { parent, children, level, depth }: { parent: string; children: string[]; level: number; depth: number },
): AsyncGenerator<{ path: string; name: string; level: number }> {
  const { zk, signal } = shell;
  const read = async (name: string) => ({ name, stat: await zk.exists(childPath(parent, name), { signal }) });
  for await (const { name, stat } of mapPipelined(children.sort(), read)) {
    if (stat === null) continue;
    const path = childPath(parent, name);
    yield { path, name, level };
    if (stat.numChildren === 0 || level === depth) continue;
    try {
      const { children } = await zk.listChildren(path, { signal }).all();
      yield* walkDepthFirst(shell, { parent: path, children, level: level + 1, depth });
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
    }
  }
}

const childCount = command({
  name: "childCount",
  aliases: ["child_count"],
  topic: "trees",
  description: "Counts the descendants of each child of a node.",
  args: { path: optional(path), depth: optional(integer("levels", 0)) },
  flags: {},
  example: "childCount /app",
  async *run({ path, depth = 1 }, shell) {
    const { zk, signal } = shell;
    const parent = shell.resolve(path);
    const { children } = await zk.listChildren(parent, { signal }).all();
    const count = async ({ path }: { path: string }) => ({
      path,
      count: await zk.getAllChildrenNumber(path, { signal }),
    });
    const nodes = walkDepthFirst(shell, { parent, children, level: 1, depth });
    for await (const entry of mapExisting(nodes, count)) yield value(entry, `${entry.path}: ${entry.count}`);
  },
});

const du = command({
  name: "du",
  topic: "trees",
  description: "Shows the total data size of a subtree in bytes.",
  args: { path: optional(path) },
  flags: {},
  example: "du /app",
  async *run({ path }, shell) {
    const { zk, signal } = shell;
    let bytes = 0;
    const read = async (node: { path: string }) => (await zk.exists(node.path, { signal }))?.dataLength ?? 0;
    for await (const length of mapPipelined(walk(zk, shell.resolve(path), shell), read)) bytes += length;
    yield value(bytes);
  },
});

const findCommand = (name: string, ignoreCase: boolean): Command =>
  command({
    name,
    topic: "trees",
    description: `Lists the descendants whose paths match a regular expression${ignoreCase ? ", ignoring case" : ""}.`,
    args: { path: optional(path), match: required(text) },
    flags: {},
    example: `${name} /app config`,
    async *run({ path, match }, shell) {
      const pattern = patternOf(match, ignoreCase ? "i" : "");
      const top = shell.resolve(path);
      for await (const { path } of walk(shell.zk, top, shell)) {
        if (path !== top && pattern.test(path.slice(top.length))) yield { kind: "path", path };
      }
    },
  });

const grepCommand = (name: string, ignoreCase: boolean): Command =>
  command({
    name,
    topic: "trees",
    description: `Lists the nodes whose data matches a regular expression${ignoreCase ? ", ignoring case" : ""}.`,
    args: { path: optional(path), content: required(text) },
    flags: { showMatches: booleanFlag("m", "Also show the matching lines") },
    switches: ["showMatches"],
    example: `${name} /app 'port: \\d+' -m`,
    async *run({ path, content, showMatches }, shell) {
      const pattern = patternOf(content, ignoreCase ? "i" : "");
      for await (const { path: nodePath, data } of readNodes(shell.zk, shell.resolve(path), shell)) {
        const lines = (data === null ? "" : Buffer.from(data).toString())
          .split("\n")
          .filter((line) => pattern.test(line));
        if (lines.length === 0) continue;
        if (showMatches) yield value({ path: nodePath, lines }, [`${nodePath}:`, ...lines].join("\n"));
        else yield { kind: "path", path: nodePath };
      }
    },
  });

/**
 * Compiles a regular expression.
 *
 * @throws ShellUsageError if it is invalid
 */
function patternOf(text: string, flags = ""): RegExp {
  try {
    // regex-exception: the operator types the pattern.
    return new RegExp(text, flags);
  } catch (error) {
    throw new ShellUsageError(
      `${(error as Error).message}. To match a special character literally, escape it with \\.`,
    );
  }
}

const childMatches = command({
  name: "childMatches",
  aliases: ["child_matches"],
  topic: "trees",
  description: "Lists the nodes that have a child whose name starts with the given prefix.",
  args: { path: required(path), pattern: required(text) },
  flags: { inverse: booleanFlag("v", "List the nodes that have no such child instead") },
  switches: ["inverse"],
  example: "childMatches /services member_",
  async *run({ path, pattern, inverse }, { zk, signal, progress }) {
    const read = async (node: { path: string }) => {
      for await (const name of zk.listChildren(node.path, { signal })) {
        if (name.startsWith(pattern)) return { path: node.path, has: true };
      }
      return { path: node.path, has: false };
    };
    for await (const { path: nodePath, has } of mapExisting(walk(zk, path, { signal, progress }), read)) {
      if (has !== inverse && nodePath !== path) yield { kind: "path", path: nodePath };
    }
  },
});

const summary = command({
  name: "summary",
  topic: "trees",
  description: "Lists a node's children with their creation time, modification time and owner.",
  args: { path: optional(path), top: optional(integer("number")) },
  flags: {},
  example: "summary /app",
  async *run({ path, top = 0 }, shell) {
    const parent = shell.resolve(path);
    const { children } = await shell.zk.listChildren(parent, { signal: shell.signal }).all();
    const time = (ms: number): string => new Date(ms).toISOString();
    yield* childrenTable(shell, {
      parent,
      names: topOf(children.sort(), top),
      columns: ["Created", "Last modified", "Owner", "Name"],
      row: (name, stat) => [time(stat.ctime), time(stat.mtime), sessionText(stat.ephemeralOwner), name],
    });
  },
});

/** Applies zk-shell's `top` argument: the first `top` items, the last `-top` if it is negative, or all if it is 0. */
const topOf = <T>(all: readonly T[], top: number): T[] => (top > 0 ? all.slice(0, top) : all.slice(top));

/** Default thresholds of `big`. A node's data, and its list of children, must each fit in jute.maxbuffer bytes. */
const BIG_BYTES = 100_000;
const BIG_CHILD_COUNT = 10_000;

const big = command({
  name: "big",
  aliases: ["find_big_family", "find_super_nodes"],
  topic: "trees",
  description: "Finds nodes with large data or many children, largest first.",
  args: { path: optional(path), number: optional(integer("number", 1)) },
  flags: {
    bytes: valueFlag("b", integer("bytes", 0), `Report nodes with at least this much data (default ${BIG_BYTES})`),
    children: valueFlag(
      "c",
      integer("children", 0),
      `Report nodes with at least this many children (default ${BIG_CHILD_COUNT})`,
    ),
  },
  example: "big / 10 -b 1000 -c 100",
  async *run({ path, number = 20, bytes = BIG_BYTES, children = BIG_CHILD_COUNT }, shell) {
    const { zk, signal } = shell;
    let rows: (readonly [string, number, number])[] = [];
    const weight = ([, data, numChildren]: readonly [string, number, number]): number =>
      Math.max(data / Math.max(1, bytes), numChildren / Math.max(1, children));
    const read = async (node: { path: string }) => ({ path: node.path, stat: await zk.exists(node.path, { signal }) });
    for await (const { path: nodePath, stat } of mapPipelined(walk(zk, shell.resolve(path), shell), read)) {
      if (stat === null || (stat.dataLength < bytes && stat.numChildren < children)) continue;
      rows.push([nodePath, stat.dataLength, stat.numChildren]);
      // Periodically discard all but the largest rows, to bound memory use.
      if (rows.length >= 2 * number + 1000) rows = rows.sort((a, b) => weight(b) - weight(a)).slice(0, number);
    }
    rows = rows.sort((a, b) => weight(b) - weight(a)).slice(0, number);
    yield { kind: "table", columns: ["path", "bytes", "children"], rows };
  },
});

/** Commands that traverse a subtree. They stream their results, so large trees need little memory. */
export const trees: readonly Command[] = [
  tree,
  findCommand("find", false),
  findCommand("ifind", true),
  grepCommand("grep", false),
  grepCommand("igrep", true),
  childCount,
  childMatches,
  du,
  summary,
  big,
];
