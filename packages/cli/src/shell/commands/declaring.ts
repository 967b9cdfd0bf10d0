/** Commands for a tree that is declared in a file: written out, compared with what there is, and made so. */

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
  does: "Writes a subtree as JSON or YAML, with who may do what. import and apply read it.",
  args: { path: optional(path) },
  flags: {
    yaml: on("y", "YAML; so are files whose names end so"),
    file: taking("f", file, "To this file"),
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
    yield notice(`${top} is in ${file}`);
  },
});

const under = taking("u", path, "Where the file's / is here (default the node where the shell is)");
const prune = on("", "Nodes that the file does not have are deleted");

async function planOf(shell: Shell, from: string, { top, prune }: { top: string; prune: boolean }): Promise<Change[]> {
  const wanted = await readEntries(await readText(from), from);
  return changesBetween(wanted, await collectTree(shell.zk, top, shell), { prune });
}

const plan = command({
  name: "plan",
  topic: "trees",
  does: "Shows what apply would change: + made, ~ changed, - deleted. Ends with 1 when there is something, with --exit-code.",
  args: { file: one(file) },
  flags: { under, prune, exitCode: on("", "End with 1 when there is something to change") },
  example: "plan app.yaml --under /app",
  async *run({ file, under = ".", prune, exitCode }, shell) {
    const top = shell.resolve(under);
    const changes = await planOf(shell, file, { top, prune });
    for (const change of changes) yield showChange(top, change);
    if (changes.length === 0) yield notice(`${top} is as ${file} says.`);
    else if (exitCode) shell.exitCode = 1;
  },
});

/**
 * What was shown before a question, by the input of the command that asked it. Exactly that is done after a yes: what others
 * change while somebody thinks is not overwritten.
 */
const agreed = new WeakMap<object, Change[]>();

const apply = command({
  name: "apply",
  topic: "trees",
  does: "Makes a subtree what a file says. Shows the changes, and asks first.",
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
  does: "Brings the nodes of a file. Nothing is deleted, and by default nothing is overwritten.",
  args: { file: one(file) },
  flags: {
    under,
    conflict: taking(
      "c",
      oneOf(["fail", "skip", "overwrite"]),
      "What happens to nodes that are there and differ (default fail)",
    ),
    dryRun: on("n", "Only show what would be done"),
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
        "These are there and differ, so nothing was imported: --conflict skip or overwrite says what is meant.",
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
