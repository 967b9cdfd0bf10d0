/** Commands that export a subtree to a JSON or YAML file, compare it with such a file, or apply the file. */

import { writeFile } from "node:fs/promises";
import { FileMode } from "@vivarium/core/runtime";
import { type Change, carryOut, changesBetween, showChange } from "../declared/changes.ts";
import { readLifetimes, serverFileFlags } from "../declared/lifetimes.ts";
import { collectTree, readTree } from "../declared/live-tree.ts";
import { maxSequenceSteps } from "../declared/sequences.ts";
import { isYaml, readEntries, writeEntries } from "../declared/tree-file.ts";
import { UsageError } from "../language/usage-error.ts";
import { readText } from "../read-text.ts";
import { notice, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { file, on, one, oneOf, optional, path, taking } from "./parameters.ts";

const exportTree = command({
  name: "export",
  topic: "trees",
  does: "Exports a subtree with its ACLs as JSON or YAML, in the format that import and apply read.",
  args: { path: optional(path) },
  flags: {
    yaml: on("y", "Write YAML (the default for .yaml and .yml files)"),
    file: taking("f", file, "Write to this file instead of standard output"),
    ...serverFileFlags,
  },
  example: "export /app -f app.yaml",
  async *run({ path = ".", yaml, file, ...files }, shell) {
    const top = shell.resolve(path);
    const pieces: string[] = [];
    const { zk, signal, progress, connection } = shell;
    const lifetimes = await readLifetimes(files, { hosts: connection.hosts, top });
    const entries = readTree(zk, top, { signal, progress, lifetimes });
    for await (const text of writeEntries(entries, yaml || isYaml(file ?? ""))) {
      if (file === undefined) yield { kind: "piece", text };
      else pieces.push(text);
    }
    if (file === undefined) return;
    await writeFile(file, pieces.join(""), { mode: FileMode.file });
    yield notice(`Exported ${top} to ${file}`);
  },
});

const under = taking("u", path, "The node that / in the file maps to (default: the current node)");
const prune = on("", "Delete nodes that are not in the file");

async function planOf(shell: Shell, from: string, { top, prune }: { top: string; prune: boolean }): Promise<Change[]> {
  const wanted = await readEntries(await readText(from), from);
  return changesBetween(wanted, await collectTree(shell.zk, top, shell), { prune });
}

const plan = command({
  name: "plan",
  topic: "trees",
  does: "Shows the changes that apply would make: + create, ~ update, - delete.",
  args: { file: one(file) },
  flags: { under, prune, exitCode: on("", "Exit with code 1 if there are changes") },
  example: "plan app.yaml --under /app",
  async *run({ file, under = ".", prune, exitCode }, shell) {
    const top = shell.resolve(under);
    const changes = await planOf(shell, file, { top, prune });
    for (const change of changes) yield showChange(top, change);
    if (changes.length === 0) yield notice(`No changes: ${top} matches ${file}.`);
    else if (exitCode) shell.exitCode = 1;
  },
});

/**
 * The plan that was shown at the confirmation prompt, keyed by the command's input. `apply` executes exactly this plan,
 * so it does not overwrite changes that other clients make while the prompt is open.
 */
const agreed = new WeakMap<object, Change[]>();

const apply = command({
  name: "apply",
  topic: "trees",
  does: "Updates a subtree to match a file. Shows the changes and asks for confirmation first.",
  args: { file: one(file) },
  flags: { under, prune, maxSequenceSteps },
  example: "apply app.yaml --under /app",
  writes: true,
  async question(input, shell) {
    const { file, under = ".", prune } = input;
    const top = shell.resolve(under);
    const changes = await planOf(shell, file, { top, prune });
    agreed.set(input, changes);
    for (const change of changes) shell.show(showChange(top, change));
    return changes.length === 0 ? undefined : `Make ${changes.length} ${changes.length === 1 ? "change" : "changes"}?`;
  },
  async *run(input, shell) {
    const { file, under = ".", prune, maxSequenceSteps } = input;
    const { signal, progress } = shell;
    const top = shell.resolve(under);
    const changes = agreed.get(input) ?? (await planOf(shell, file, { top, prune }));
    await carryOut(shell.zk, top, changes, { signal, progress, maxSequenceSteps });
    yield value({ changes: changes.length }, `${changes.length} changed`);
  },
});

/** Raising a sequence counter overwrites nothing, so it is not a conflict. */
const overwrites = ({ what }: Change): boolean => what !== "create" && what !== "sequence";

const importTree = command({
  name: "import",
  topic: "trees",
  does: "Imports nodes from a file. Never deletes nodes, and by default does not overwrite them.",
  args: { file: one(file) },
  flags: {
    under,
    conflict: taking(
      "c",
      oneOf(["fail", "skip", "overwrite"]),
      "How to handle existing nodes that differ from the file (default fail)",
    ),
    dryRun: on("n", "Show the changes without making them"),
    maxSequenceSteps,
  },
  example: "import app.yaml --under /copy --conflict skip",
  writes: true,
  async *run({ file, under = ".", conflict = "fail", dryRun, maxSequenceSteps }, shell) {
    const top = shell.resolve(under);
    const all = await planOf(shell, file, { top, prune: false });
    const differing = all.filter(overwrites);
    if (conflict === "fail" && differing.length > 0) {
      for (const change of differing) yield showChange(top, change);
      throw new UsageError(
        "Nothing was imported, because these nodes already exist and differ from the file. Use --conflict skip or --conflict overwrite.",
      );
    }
    const changes = conflict === "overwrite" ? all : all.filter((change) => !overwrites(change));
    if (dryRun) {
      for (const change of changes) yield showChange(top, change);
      return;
    }
    await carryOut(shell.zk, top, changes, { signal: shell.signal, progress: shell.progress, maxSequenceSteps });
    yield value({ changes: changes.length }, `${changes.length} imported`);
  },
});

export const declaring: readonly Command[] = [exportTree, importTree, plan, apply];
