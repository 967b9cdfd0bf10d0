import { type ACL, CreateMode, ErrorCode, NoNodeError } from "@vivarium/client";
import { MAX_TTL_MS } from "@vivarium/core/protocol";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { type Command, command, type Shell } from "./command.ts";
import {
  accessList,
  booleanFlag,
  ignoredFlag,
  integer,
  oneOrMore,
  optional,
  path,
  required,
  text,
  valueFlag,
} from "./parameters.ts";

const create = command({
  name: "create",
  topic: "nodes",
  description: "Creates a node.",
  args: { path: required(path), data: optional(text), acl: optional(accessList) },
  flags: {
    ephemeral: booleanFlag("e", "Ephemeral: deleted when this session ends"),
    sequence: booleanFlag("s", "Sequential: append an increasing number to the name"),
    container: booleanFlag("c", "Container: deleted after its last child is deleted"),
    ttl: valueFlag(
      "t",
      integer("ms", 1, MAX_TTL_MS),
      "TTL: deleted if it has no children and is not modified for this long",
    ),
    recursive: booleanFlag("p", "Create missing parent nodes"),
    base64: booleanFlag("b", "The data is base64-encoded"),
    async: ignoredFlag,
  },
  switches: ["ephemeral", "sequence", "recursive", "async"],
  example: "create /app/config 'port: 80'",
  writes: true,
  addToTransaction(input, transaction) {
    if (input.recursive)
      throw new ShellUsageError(
        "txn: create -p is not supported in a transaction. Add a create command for each parent.",
      );
    transaction.create(input.path, dataOf(input), createOptionsOf(input));
  },
  async *run(input, { zk, signal }) {
    const created = await zk.create(input.path, dataOf(input), {
      ...createOptionsOf(input),
      signal,
      makeParents: input.recursive,
    });
    yield { kind: "created", path: created.path };
  },
});

interface CreateFlags {
  readonly ephemeral: boolean;
  readonly sequence: boolean;
  readonly container: boolean;
  readonly ttl: number | undefined;
}

function dataOf({ data, base64 }: { data: string | undefined; base64: boolean }): Buffer | null {
  return data === undefined ? null : Buffer.from(data, base64 ? "base64" : "utf8");
}

function createOptionsOf(input: CreateFlags & { readonly acl: ACL[] | undefined }) {
  const { acl, ttl } = input;
  return { mode: modeOf(input), ...(acl === undefined ? {} : { acl }), ...(ttl === undefined ? {} : { ttlMs: ttl }) };
}

function modeOf({ ephemeral, sequence, container, ttl }: CreateFlags): CreateMode {
  if (container && (ephemeral || sequence)) {
    throw new ShellUsageError("-c cannot be combined with -s or -e: a container is neither sequential nor ephemeral.");
  }
  if (ttl !== undefined && (ephemeral || container)) {
    throw new ShellUsageError(
      "-t cannot be combined with -e or -c: an ephemeral node or a container has no time to live.",
    );
  }
  if (container) return CreateMode.CONTAINER;
  if (ephemeral) return sequence ? CreateMode.EPHEMERAL_SEQUENTIAL : CreateMode.EPHEMERAL;
  if (ttl !== undefined) return sequence ? CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL : CreateMode.PERSISTENT_WITH_TTL;
  return sequence ? CreateMode.PERSISTENT_SEQUENTIAL : CreateMode.PERSISTENT;
}

const set = command({
  name: "set",
  topic: "nodes",
  description: "Replaces a node's data.",
  args: { path: required(path), data: required(text), expected: optional(integer("version")) },
  flags: {
    stat: booleanFlag("s", "Show the new Stat"),
    version: valueFlag("v", integer("version"), "Fail unless the node has this version"),
    base64: booleanFlag("b", "The data is base64-encoded"),
  },
  example: "set -v 3 /app/config 'port: 81'",
  writes: true,
  addToTransaction: ({ path, expected, version = expected ?? -1, ...input }, transaction) =>
    transaction.setData(path, dataOf(input), { version }),
  async *run({ path, data, expected, stat: withStat, version = expected ?? -1, base64 }, { zk, signal }) {
    const stat = await zk.setData(path, dataOf({ data, base64 }), { version, signal });
    if (withStat) yield { kind: "stat", path, stat };
  },
});

const remove = command({
  name: "delete",
  topic: "nodes",
  description: "Deletes a node that has no children.",
  args: { path: required(path), expected: optional(integer("version")) },
  flags: { version: valueFlag("v", integer("version"), "Fail unless the node has this version") },
  example: "delete /app/old",
  writes: true,
  addToTransaction: ({ path, expected, version = expected ?? -1 }, transaction) =>
    transaction.delete(path, { version }),
  async run({ path, expected, version = expected ?? -1 }, { zk, signal }) {
    await zk.delete(path, { version, signal });
  },
});

const rm = command({
  name: "rm",
  topic: "nodes",
  description: "Deletes nodes that have no children.",
  args: { paths: oneOrMore(path) },
  flags: {},
  example: "rm /app/old /app/older",
  writes: true,
  addToTransaction({ paths }, transaction) {
    for (const path of paths) transaction.delete(path);
  },
  async run({ paths }, { zk, signal }) {
    for (const path of paths) await zk.delete(path, { signal });
  },
});

const deleteall = command({
  name: "deleteall",
  aliases: ["rmr"],
  topic: "trees",
  description: "Deletes nodes and all their descendants.",
  args: { paths: oneOrMore(path) },
  flags: { batch: valueFlag("b", integer("size", 1), "Ignored; accepted for compatibility with zkCli") },
  example: "deleteall /app/old",
  writes: true,
  whenNonInteractive: "proceed",
  async confirmationPrompt({ paths }, { zk, signal }) {
    const counts = await Promise.all(paths.map((path) => zk.getAllChildrenNumber(path, { signal })));
    const descendants = counts.reduce((sum, count) => sum + count, 0);
    return descendants === 0
      ? undefined
      : `Delete ${paths.join(" ")} and ${descendants.toLocaleString("en")} ${descendants === 1 ? "descendant" : "descendants"}?`;
  },
  async run({ paths }, shell) {
    const { zk, signal } = shell;
    for (const path of paths) {
      if ((await zk.exists(path, { signal })) === null) throw new NoNodeError(ErrorCode.NONODE, { op: "delete", path });
      // The root and the reserved /zookeeper subtree are never deleted.
      const { children } = path === "/" ? await zk.listChildren(path, { signal }).all() : { children: [] };
      const roots = path === "/" ? children.filter((name) => name !== "zookeeper").map((name) => `/${name}`) : [path];
      for (const root of roots) await deleteWithProgress(shell, root);
    }
  },
});

/**
 * How often `deleteall` counts the remaining nodes for its progress display. The interval is long, because Apache
 * ZooKeeper scans all its nodes to count the descendants of one node.
 */
const COUNT_EVERY_MS = 1000;

async function deleteWithProgress({ zk, signal, progress }: Shell, root: string): Promise<void> {
  const finished = new AbortController();
  // Ignore errors here. The delete fails for the same reason and reports it.
  const count = () =>
    zk.getAllChildrenNumber(root, { signal: finished.signal }).then(
      (left) => progress.count(left, "nodes left"),
      () => {},
    );
  const timer = progress.isVisible ? setInterval(count, COUNT_EVERY_MS) : undefined;
  try {
    await zk.deleteSubtree(root, { signal });
  } finally {
    clearInterval(timer);
    finished.abort();
  }
}

export const writing: readonly Command[] = [create, set, remove, rm, deleteall];
