import { ErrorCode, NoNodeError } from "@vivarium/client";
import { value } from "../results/result.ts";
import { childrenTable } from "./children-table.ts";
import { type Command, command } from "./command.ts";
import { booleanFlag, ignoredFlag, optional, path, required, text, valueFlag } from "./parameters.ts";
import { walk } from "./walk.ts";

const get = command({
  name: "get",
  topic: "nodes",
  description: "Shows a node's data.",
  args: { path: required(path) },
  flags: {
    stat: booleanFlag("s", "Also show the node's Stat"),
    watch: booleanFlag("w", "Set a watch for the next change"),
    base64: booleanFlag("b", "Show the data in base64"),
    hex: booleanFlag("x", "Show the data as a hex dump"),
    raw: booleanFlag("", "Write the exact bytes, without a trailing newline"),
  },
  switches: ["watch"],
  example: "get -s /app/config",
  async *run({ path, stat: withStat, watch, base64, hex, raw }, { zk, watches, signal }) {
    const { data, stat } = await zk.getData(path, { signal, ...watches.forData(path, watch) });
    const form = raw ? "raw" : hex ? "hex" : base64 ? "base64" : "text";
    yield { kind: "node", path, data, form, stat: withStat ? stat : undefined };
  },
});

const ls = command({
  name: "ls",
  topic: "nodes",
  stopsWithoutReader: true,
  description: "Lists the children of a node.",
  args: { path: optional(path) },
  flags: {
    stat: booleanFlag("s", "Also show the node's Stat"),
    watch: booleanFlag("w", "Set a watch for the next change to the list of children"),
    recursive: booleanFlag("R", "List all descendants with their full paths"),
    long: booleanFlag("l", "Show a table with sizes, versions and modification times"),
    sep: valueFlag("", text, "Print only the names, joined by this separator"),
  },
  switches: ["watch", "sep"],
  example: "ls -R /app",
  async *run({ path, stat: withStat, watch, recursive, long, sep }, shell) {
    const { zk, watches, signal, progress } = shell;
    const root = shell.resolve(path);
    if (recursive) {
      if (watch) await zk.getData(root, { signal, ...watches.forData(root, true) });
      const options = (nodePath: string) => watches.forChildren(nodePath, watch);
      for await (const { path } of walk(zk, root, { signal, progress, options })) yield { kind: "path", path };
      return;
    }
    const { children, stat } = await zk.listChildren(root, { signal, ...watches.forChildren(root, watch) }).all();
    const names = children.sort();
    if (!long) {
      if (sep !== undefined) yield value(names, names.join(sep));
      else yield { kind: "children", path: root, names, stat: withStat ? stat : undefined };
      return;
    }
    yield* childrenTable(shell, {
      parent: root,
      names,
      columns: ["name", "children", "bytes", "version", "changed", "kind"],
      row: (name, { numChildren, dataLength, version, mtime, ephemeralOwner }) => [
        name,
        numChildren,
        dataLength,
        version,
        new Date(mtime).toISOString(),
        ephemeralOwner === 0n ? "" : "ephemeral",
      ],
    });
  },
});

const stat = command({
  name: "stat",
  aliases: ["exists"],
  topic: "nodes",
  description: "Shows a node's Stat: versions, times, sizes, owner.",
  args: { path: required(path) },
  flags: { watch: booleanFlag("w", "Set a watch for the node's next change or creation"), prettyDate: ignoredFlag },
  switches: ["watch", "prettyDate"],
  example: "stat /app",
  async *run({ path, watch }, { zk, watches, signal }) {
    const stat = await zk.exists(path, { signal, ...watches.forData(path, watch) });
    if (stat === null) throw new NoNodeError(ErrorCode.NONODE, { op: "exists", path });
    yield { kind: "stat", path, stat };
  },
});

const getAllChildrenNumber = command({
  name: "getAllChildrenNumber",
  topic: "trees",
  description: "Counts all descendants of a node.",
  args: { path: required(path) },
  flags: {},
  example: "getAllChildrenNumber /app",
  async *run({ path }, { zk, signal }) {
    yield value(await zk.getAllChildrenNumber(path, { signal }));
  },
});

const getEphemerals = command({
  name: "getEphemerals",
  topic: "nodes",
  description: "Lists this session's ephemeral nodes.",
  args: { path: optional(path) },
  flags: {},
  example: "getEphemerals /app",
  async *run({ path = "/" }, { zk, signal }) {
    yield { kind: "paths", paths: await zk.getEphemerals(path, { signal }) };
  },
});

const sync = command({
  name: "sync",
  topic: "nodes",
  description:
    "Waits until the connected server has caught up with the leader, so that later reads see all earlier writes.",
  args: { path: optional(path) },
  flags: {},
  example: "sync /",
  async *run({ path = "/" }, { zk, signal }) {
    await zk.sync(path, { signal });
    yield value("OK", "Sync is OK");
  },
});

export const reading: readonly Command[] = [get, ls, stat, getAllChildrenNumber, getEphemerals, sync];
