/** Commands that compare the value of one JSON key across many nodes. */
import { notice, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { nodesOf, shown, valueAt } from "./json-nodes.ts";
import { integer, on, one, optional, path, taking, text, truth, unlabelled } from "./parameters.ts";
import { topOf } from "./trees.ts";

const reportErrors = on("", "Report nodes with invalid JSON or without the key");

async function* valuesOf(shell: Shell, asked: { path: string; keys: string; reportErrors: boolean }) {
  for await (const { path, json } of nodesOf(shell, asked.path, true)) {
    const found = json === undefined ? undefined : valueAt(json, asked.keys);
    if (found !== undefined) yield { path, text: shown(found) };
    else if (asked.reportErrors)
      shell.show(notice(`Path ${path} has ${json === undefined ? "bad JSON" : `no key ${asked.keys}`}.`));
  }
}

const countValues = command({
  name: "json_count_values",
  topic: "json",
  does: "Counts how often each value of a JSON key occurs among a node's descendants.",
  args: { path: one(path), keys: one(text), top: optional(integer("number")), least: optional(integer("times", 0)) },
  flags: {
    reverse: taking("", truth, "Sort by descending count (default true)"),
    reportErrors,
    printPath: on("", "Print the path before the counts"),
  },
  switches: ["reverse", "reportErrors", "printPath"],
  example: "json_count_values /services version",
  async *run({ top = 0, least = 1, reverse = true, printPath, ...asked }, shell) {
    const counts = new Map<string, number>();
    for await (const { text } of valuesOf(shell, asked)) counts.set(text, (counts.get(text) ?? 0) + 1);
    const rows = [...counts].filter(([, count]) => count >= least).sort(([, a], [, b]) => (reverse ? b - a : a - b));
    if (printPath && rows.length > 0) yield { kind: "path", path: asked.path };
    for (const [text, count] of topOf(rows, top)) yield value({ value: text, count }, `${text} = ${count}`);
  },
});

const dupes = command({
  name: "json_dupes_for_keys",
  topic: "json",
  does: "Lists descendants that have the same value for a JSON key as an earlier sibling.",
  args: { path: one(path), keys: one(text), prefix: optional(unlabelled) },
  flags: { reportErrors, first: on("f", "Also list the first node with each duplicated value") },
  switches: ["reportErrors", "first"],
  example: "json_dupes_for_keys /services host",
  async *run({ prefix = "", first, ...asked }, shell) {
    const alike = new Map<string, string[]>();
    for await (const { path, text } of valuesOf(shell, asked)) {
      const nameAt = path.lastIndexOf("/") + 1;
      if (!path.startsWith(prefix, nameAt)) continue;
      const key = JSON.stringify([path.slice(0, nameAt), text]);
      const paths = alike.get(key) ?? [];
      paths.push(path);
      alike.set(key, paths);
    }
    const found = [...alike.values()].flatMap((paths) => (paths.length < 2 ? [] : paths.slice(first ? 0 : 1)));
    for (const path of found.sort()) yield { kind: "path", path };
  },
});

export const jsonSurveys: readonly Command[] = [countValues, dupes];
