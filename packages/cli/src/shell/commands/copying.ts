import { ShellUsageError } from "../language/shell-usage-error.ts";
import { value } from "../results/result.ts";
import { applyChanges, type Change, changesBetween } from "../tree-sync/changes.ts";
import { type ServerFiles, serverFileFlags } from "../tree-sync/lifetimes.ts";
import { type Location, openLocation } from "../tree-sync/location.ts";
import { maxSequenceSteps } from "../tree-sync/sequences.ts";
import { type Command, command, type Shell } from "./command.ts";
import { type ArgumentType, booleanFlag, ignoredFlag, integer, path, required, valueFlag } from "./parameters.ts";
import { isInside } from "./walk.ts";

/** A node path, a URL of another ensemble, or a file. `Location` describes the syntax. */
const location: ArgumentType<string> = { label: "location", completes: "node", read: (arg) => arg };

async function withLocations<T>(
  shell: Shell,
  args: readonly [string, string],
  action: (from: Location, to: Location) => Promise<T>,
): Promise<T> {
  const from = await openLocation(args[0], shell);
  try {
    const to = await openLocation(args[1], shell);
    try {
      return await action(from, to);
    } finally {
      await to.close();
    }
  } finally {
    await from.close();
  }
}

function rejectNested(shell: Shell, src: string, dst: string): void {
  if (/:\/\//.test(src + dst) || !isInside(shell.resolve(dst), shell.resolve(src))) return;
  throw new ShellUsageError(`${dst} is inside ${src}; a subtree cannot be copied into itself.`);
}

async function readSource(from: Location, recursive: boolean, files: ServerFiles) {
  const entries = await from.read(recursive, files);
  if (entries.size === 0) throw new ShellUsageError(`Node does not exist: ${from.name}`);
  return entries;
}

const cp = command({
  name: "cp",
  topic: "trees",
  description: "Copies a node or subtree. The source and destination can also be files or other ensembles.",
  args: { src: required(location), dst: required(location) },
  flags: {
    recursive: booleanFlag("R", "Include all descendants"),
    overwrite: booleanFlag("o", "Overwrite existing nodes"),
    ...serverFileFlags,
    maxSequenceSteps,
    asynchronous: ignoredFlag,
    verbose: ignoredFlag,
    maxItems: valueFlag("", integer("nodes", 0), "Copy at most this many descendants; 0 means no limit"),
  },
  switches: ["recursive", "overwrite", "asynchronous", "verbose", "maxItems"],
  example: "cp -R /app zk://other:2181/app",
  writes: true,
  async *run({ src, dst, recursive, overwrite, maxItems = 0, maxSequenceSteps, ...files }, shell) {
    if (recursive) rejectNested(shell, src, dst);
    const startedMs = performance.now();
    const changes = await withLocations(shell, [src, dst], async (from, to) => {
      const all = await readSource(from, recursive, files);
      const entries = maxItems === 0 ? all : new Map([...all].slice(0, maxItems + 1));
      if (!overwrite && (await to.read(false)).size > 0 && !dst.startsWith("json:")) {
        throw new ShellUsageError(`Node already exists: ${to.name}. Use -o to overwrite it.`);
      }
      return to.write(entries, { prune: false, maxSequenceSteps });
    });
    yield copySummary(changes, startedMs, "Copying");
  },
});

const copySummary = (changes: readonly Change[], startedMs: number, operation: string) => {
  const seconds = (performance.now() - startedMs) / 1000;
  return value({ changes: changes.length, seconds }, `${operation} took ${seconds.toFixed(2)} secs`);
};

const mirror = command({
  name: "mirror",
  topic: "trees",
  description:
    "Makes the destination subtree identical to the source. Nodes that exist only in the destination are deleted.",
  args: { src: required(location), dst: required(location) },
  flags: {
    ...serverFileFlags,
    maxSequenceSteps,
    async: ignoredFlag,
    verbose: ignoredFlag,
    skipPrompt: booleanFlag("", "Do not ask for confirmation"),
  },
  switches: ["async", "verbose", "skipPrompt"],
  example: "mirror /app zk://other:2181/app",
  writes: true,
  confirmationPrompt: async ({ src, dst, skipPrompt }) =>
    skipPrompt ? undefined : `Are you sure you want to replace ${dst} with ${src}?`,
  async *run({ src, dst, maxSequenceSteps, ...files }, shell) {
    rejectNested(shell, src, dst);
    rejectNested(shell, dst, src);
    const startedMs = performance.now();
    const changes = await withLocations(shell, [src, dst], async (from, to) =>
      to.write(await readSource(from, true, files), { prune: true, maxSequenceSteps }),
    );
    yield copySummary(changes, startedMs, "Mirroring");
  },
});

const mv = command({
  name: "mv",
  topic: "trees",
  description:
    "Moves a subtree. The source is deleted after the copy completes; nodes modified in the meantime are not deleted.",
  args: { src: required(path), dst: required(path) },
  flags: { ...serverFileFlags, maxSequenceSteps },
  example: "mv /app/old /app/new",
  writes: true,
  async run({ src, dst, maxSequenceSteps, ...files }, shell) {
    rejectNested(shell, src, dst);
    await withLocations(shell, [src, dst], async (from, to) => {
      const entries = await readSource(from, true, files);
      if ((await to.read(false)).size > 0) throw new ShellUsageError(`Node already exists: ${dst}`);
      await to.write(entries, { prune: false, maxSequenceSteps });
      const paths = [...entries].sort(([a], [b]) => (a < b ? 1 : -1));
      const deletes = paths.map(([path, before]): Change => ({ what: "delete", path, before }));
      await applyChanges(shell.zk, src, deletes, shell);
    });
  },
});

const MARKS = { create: "++", set: "-+", acl: "-+", delete: "--" } as const;

const diff = command({
  name: "diff",
  topic: "trees",
  description: "Compares two subtrees: ++ means only in the second, -- only in the first, -+ different data or ACL.",
  args: { first: required(location), second: required(location) },
  flags: { exitCode: booleanFlag("", "Exit with code 1 if the subtrees differ") },
  example: "diff /app zk://other:2181/app",
  async *run({ first, second, exitCode }, shell) {
    const changes = await withLocations(shell, [first, second], async (from, to) => {
      const [a, b] = [await from.read(true), await to.read(true)];
      // Ignore sequence counters. They cannot be lowered, so even an exact mirror can have a higher one.
      return changesBetween(b, a, { prune: true }).filter((change) => change.what !== "sequence");
    });
    const marks = new Map(changes.map(({ path, what }) => [path.replace(/^\//, "") || ".", MARKS[what]]));
    for (const [path, mark] of marks) yield value({ path, mark }, `${mark} ${path}`);
    if (marks.size === 0) yield value({ equal: true }, "Branches are equal.");
    else if (exitCode) shell.exitCode = 1;
  },
});

export const copying: readonly Command[] = [cp, mv, mirror, diff];
