import { type Change, carryOut, changesBetween } from "../declared/changes.ts";
import { type ServerFiles, serverFileFlags } from "../declared/lifetimes.ts";
import { openPlace, type Place } from "../declared/place.ts";
import { maxSequenceSteps } from "../declared/sequences.ts";
import { UsageError } from "../language/usage-error.ts";
import { value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { idle, integer, type Kind, on, one, path, taking } from "./parameters.ts";
import { isInside } from "./walk.ts";

/** A node path, a URL of another ensemble, or a file. `Location` describes the syntax. */
const place: Kind<string> = { label: "location", completes: "node", read: (word) => word };

async function withPlaces<T>(
  shell: Shell,
  words: readonly [string, string],
  act: (from: Place, to: Place) => Promise<T>,
): Promise<T> {
  const from = await openPlace(words[0], shell);
  try {
    const to = await openPlace(words[1], shell);
    try {
      return await act(from, to);
    } finally {
      await to.close();
    }
  } finally {
    await from.close();
  }
}

function refuseInside(shell: Shell, src: string, dst: string): void {
  if (/:\/\//.test(src + dst) || !isInside(shell.resolve(dst), shell.resolve(src))) return;
  throw new UsageError(`${dst} is inside ${src}; a subtree cannot be copied into itself.`);
}

async function readSource(from: Place, recursive: boolean, files: ServerFiles) {
  const entries = await from.read(recursive, files);
  if (entries.size === 0) throw new UsageError(`Node does not exist: ${from.name}`);
  return entries;
}

const cp = command({
  name: "cp",
  topic: "trees",
  does: "Copies a node or subtree. The source and destination can also be files or other ensembles.",
  args: { src: one(place), dst: one(place) },
  flags: {
    recursive: on("R", "Include all descendants"),
    overwrite: on("o", "Overwrite existing nodes"),
    ...serverFileFlags,
    maxSequenceSteps,
    asynchronous: idle,
    verbose: idle,
    maxItems: taking("", integer("nodes", 0), "Copy at most this many descendants; 0 means no limit"),
  },
  switches: ["recursive", "overwrite", "asynchronous", "verbose", "maxItems"],
  example: "cp -R /app zk://other:2181/app",
  writes: true,
  async *run({ src, dst, recursive, overwrite, maxItems = 0, maxSequenceSteps, ...files }, shell) {
    if (recursive) refuseInside(shell, src, dst);
    const startedMs = performance.now();
    const changes = await withPlaces(shell, [src, dst], async (from, to) => {
      const all = await readSource(from, recursive, files);
      const entries = maxItems === 0 ? all : new Map([...all].slice(0, maxItems + 1));
      if (!overwrite && (await to.read(false)).size > 0 && !dst.startsWith("json:")) {
        throw new UsageError(`Node already exists: ${to.name}. Use -o to overwrite it.`);
      }
      return to.write(entries, { prune: false, maxSequenceSteps });
    });
    yield copied(changes, startedMs, "Copying");
  },
});

const copied = (changes: readonly Change[], startedMs: number, what: string) => {
  const seconds = (performance.now() - startedMs) / 1000;
  return value({ changes: changes.length, seconds }, `${what} took ${seconds.toFixed(2)} secs`);
};

const mirror = command({
  name: "mirror",
  topic: "trees",
  does: "Makes the destination subtree identical to the source. Nodes that exist only in the destination are deleted.",
  args: { src: one(place), dst: one(place) },
  flags: {
    ...serverFileFlags,
    maxSequenceSteps,
    async: idle,
    verbose: idle,
    skipPrompt: on("", "Do not ask for confirmation"),
  },
  switches: ["async", "verbose", "skipPrompt"],
  example: "mirror /app zk://other:2181/app",
  writes: true,
  question: async ({ src, dst, skipPrompt }) =>
    skipPrompt ? undefined : `Are you sure you want to replace ${dst} with ${src}?`,
  async *run({ src, dst, maxSequenceSteps, ...files }, shell) {
    refuseInside(shell, src, dst);
    refuseInside(shell, dst, src);
    const startedMs = performance.now();
    const changes = await withPlaces(shell, [src, dst], async (from, to) =>
      to.write(await readSource(from, true, files), { prune: true, maxSequenceSteps }),
    );
    yield copied(changes, startedMs, "Mirroring");
  },
});

const mv = command({
  name: "mv",
  topic: "trees",
  does: "Moves a subtree. The source is deleted after the copy completes; nodes modified in the meantime are not deleted.",
  args: { src: one(path), dst: one(path) },
  flags: { ...serverFileFlags, maxSequenceSteps },
  example: "mv /app/old /app/new",
  writes: true,
  async run({ src, dst, maxSequenceSteps, ...files }, shell) {
    refuseInside(shell, src, dst);
    await withPlaces(shell, [src, dst], async (from, to) => {
      const entries = await readSource(from, true, files);
      if ((await to.read(false)).size > 0) throw new UsageError(`Node already exists: ${dst}`);
      await to.write(entries, { prune: false, maxSequenceSteps });
      const paths = [...entries].sort(([a], [b]) => (a < b ? 1 : -1));
      const deletes = paths.map(([path, before]): Change => ({ what: "delete", path, before }));
      await carryOut(shell.zk, src, deletes, shell);
    });
  },
});

const MARKS = { create: "++", set: "-+", acl: "-+", delete: "--" } as const;

const diff = command({
  name: "diff",
  topic: "trees",
  does: "Compares two subtrees: ++ means only in the second, -- only in the first, -+ different data or ACL.",
  args: { first: one(place), second: one(place) },
  flags: { exitCode: on("", "Exit with code 1 if the subtrees differ") },
  example: "diff /app zk://other:2181/app",
  async *run({ first, second, exitCode }, shell) {
    const changes = await withPlaces(shell, [first, second], async (from, to) => {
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
