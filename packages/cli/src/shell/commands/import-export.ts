import { writeFile } from "node:fs/promises";
import { FileMode } from "@vivarium/core/runtime";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { readText } from "../read-text.ts";
import { notice, value } from "../results/result.ts";
import { applyChanges, type Change, changesBetween, showChange } from "../tree-sync/changes.ts";
import { readLifetimes, serverFileFlags } from "../tree-sync/lifetimes.ts";
import { collectTree, readTree } from "../tree-sync/live-tree.ts";
import { maxSequenceSteps } from "../tree-sync/sequences.ts";
import { isYaml, readEntries, writeEntries } from "../tree-sync/tree-file.ts";
import { type Command, command, type Shell } from "./command.ts";
import { booleanFlag, file, oneOf, optional, path, required, valueFlag } from "./parameters.ts";

const exportTree = command({
  name: "export",
  topic: "trees",
  description: "Exports a subtree with its ACLs as JSON or YAML, in the format that import and apply read.",
  args: { path: optional(path) },
  flags: {
    yaml: booleanFlag("y", "Write YAML (the default for .yaml and .yml files)"),
    file: valueFlag("f", file, "Write to this file instead of standard output"),
    ...serverFileFlags,
  },
  example: "export /app -f app.yaml",
  async *run({ path = ".", yaml, file, ...files }, shell) {
    const root = shell.resolve(path);
    const chunks: string[] = [];
    const { zk, signal, progress, connection } = shell;
    const lifetimes = await readLifetimes(files, { hosts: connection.hosts, root });
    const entries = readTree(zk, root, { signal, progress, lifetimes });
    for await (const text of writeEntries(entries, yaml || isYaml(file ?? ""))) {
      if (file === undefined) yield { kind: "piece", text };
      else chunks.push(text);
    }
    if (file === undefined) return;
    await writeFile(file, chunks.join(""), { mode: FileMode.file });
    yield notice(`Exported ${root} to ${file}`);
  },
});

const under = valueFlag("u", path, "The node that / in the file maps to (default: the current node)");
const prune = booleanFlag("", "Delete nodes that are not in the file");

async function planOf(
  shell: Shell,
  from: string,
  { root, prune }: { root: string; prune: boolean },
): Promise<Change[]> {
  const desired = await readEntries(await readText(from), from);
  return changesBetween(desired, await collectTree(shell.zk, root, shell), { prune });
}

const plan = command({
  name: "plan",
  topic: "trees",
  description: "Shows the changes that apply would make: + create, ~ update, - delete.",
  args: { file: required(file) },
  flags: { under, prune, exitCode: booleanFlag("", "Exit with code 1 if there are changes") },
  example: "plan app.yaml --under /app",
  async *run({ file, under = ".", prune, exitCode }, shell) {
    const root = shell.resolve(under);
    const changes = await planOf(shell, file, { root, prune });
    for (const change of changes) yield showChange(root, change);
    if (changes.length === 0) yield notice(`No changes: ${root} matches ${file}.`);
    else if (exitCode) shell.exitCode = 1;
  },
});

/**
 * The plan that was shown at the confirmation prompt, keyed by the command's input. `apply` executes exactly this plan,
 * so it does not overwrite changes that other clients make while the prompt is open.
 */
const confirmedPlans = new WeakMap<object, Change[]>();

const apply = command({
  name: "apply",
  topic: "trees",
  description: "Updates a subtree to match a file. Shows the changes and asks for confirmation first.",
  args: { file: required(file) },
  flags: { under, prune, maxSequenceSteps },
  example: "apply app.yaml --under /app",
  writes: true,
  async confirmationPrompt(input, shell) {
    const { file, under = ".", prune } = input;
    const root = shell.resolve(under);
    const changes = await planOf(shell, file, { root, prune });
    confirmedPlans.set(input, changes);
    for (const change of changes) shell.show(showChange(root, change));
    return changes.length === 0 ? undefined : `Make ${changes.length} ${changes.length === 1 ? "change" : "changes"}?`;
  },
  async *run(input, shell) {
    const { file, under = ".", prune, maxSequenceSteps } = input;
    const { signal, progress } = shell;
    const root = shell.resolve(under);
    const changes = confirmedPlans.get(input) ?? (await planOf(shell, file, { root, prune }));
    await applyChanges(shell.zk, root, changes, { signal, progress, maxSequenceSteps });
    yield value({ changes: changes.length }, `${changes.length} changed`);
  },
});

/**
 * Whether a change would overwrite existing content, which `import` treats as a conflict. Creating a node or raising a
 * sequence counter overwrites nothing.
 */
const overwrites = ({ what }: Change): boolean => what !== "create" && what !== "sequence";

const importTree = command({
  name: "import",
  topic: "trees",
  description: "Imports nodes from a file. Never deletes nodes, and by default does not overwrite them.",
  args: { file: required(file) },
  flags: {
    under,
    conflict: valueFlag(
      "c",
      oneOf(["fail", "skip", "overwrite"]),
      "How to handle existing nodes that differ from the file (default fail)",
    ),
    dryRun: booleanFlag("n", "Show the changes without making them"),
    maxSequenceSteps,
  },
  example: "import app.yaml --under /copy --conflict skip",
  writes: true,
  async *run({ file, under = ".", conflict = "fail", dryRun, maxSequenceSteps }, shell) {
    const root = shell.resolve(under);
    const all = await planOf(shell, file, { root, prune: false });
    const differing = all.filter(overwrites);
    if (conflict === "fail" && differing.length > 0) {
      for (const change of differing) yield showChange(root, change);
      throw new ShellUsageError(
        "Nothing was imported, because these nodes already exist and differ from the file. Use --conflict skip or --conflict overwrite.",
      );
    }
    const changes = conflict === "overwrite" ? all : all.filter((change) => !overwrites(change));
    if (dryRun) {
      for (const change of changes) yield showChange(root, change);
      return;
    }
    await applyChanges(shell.zk, root, changes, { signal: shell.signal, progress: shell.progress, maxSequenceSteps });
    yield value({ changes: changes.length }, `${changes.length} imported`);
  },
});

/** Commands that export a subtree to a JSON or YAML file, compare it with such a file, or apply the file. */
export const importExport: readonly Command[] = [exportTree, importTree, plan, apply];
