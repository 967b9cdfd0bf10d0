import { notice, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { formatJsonValue, readJsonNodes, valueAt } from "./json-nodes.ts";
import {
  booleanFlag,
  booleanValue,
  integer,
  optional,
  path,
  required,
  text,
  textUnlessSwitch,
  valueFlag,
} from "./parameters.ts";
import { topOf } from "./trees.ts";

const reportErrors = booleanFlag("", "Report nodes with invalid JSON or without the key");

async function* valuesOf(shell: Shell, query: { path: string; keys: string; reportErrors: boolean }) {
  for await (const { path, json } of readJsonNodes(shell, query.path, true)) {
    const keyValue = json === undefined ? undefined : valueAt(json, query.keys);
    if (keyValue !== undefined) yield { path, text: formatJsonValue(keyValue) };
    else if (query.reportErrors)
      shell.show(notice(`Path ${path} has ${json === undefined ? "bad JSON" : `no key ${query.keys}`}.`));
  }
}

const countValues = command({
  name: "jsonCountValues",
  aliases: ["json_count_values"],
  topic: "json",
  description: "Counts how often each value of a JSON key occurs among a node's descendants.",
  args: {
    path: required(path),
    keys: required(text),
    top: optional(integer("number")),
    least: optional(integer("times", 0)),
  },
  flags: {
    reverse: valueFlag("", booleanValue, "Sort by descending count (default true)"),
    reportErrors,
    printPath: booleanFlag("", "Print the path before the counts"),
  },
  switches: ["reverse", "reportErrors", "printPath"],
  example: "jsonCountValues /services version",
  async *run({ top = 0, least = 1, reverse = true, printPath, ...query }, shell) {
    const counts = new Map<string, number>();
    for await (const { text } of valuesOf(shell, query)) counts.set(text, (counts.get(text) ?? 0) + 1);
    const rows = [...counts].filter(([, count]) => count >= least).sort(([, a], [, b]) => (reverse ? b - a : a - b));
    if (printPath && rows.length > 0) yield { kind: "path", path: query.path };
    for (const [text, count] of topOf(rows, top)) yield value({ value: text, count }, `${text} = ${count}`);
  },
});

const dupes = command({
  name: "jsonDupesForKeys",
  aliases: ["json_dupes_for_keys"],
  topic: "json",
  description: "Lists descendants that have the same value for a JSON key as an earlier sibling.",
  args: { path: required(path), keys: required(text), prefix: optional(textUnlessSwitch) },
  flags: { reportErrors, first: booleanFlag("f", "Also list the first node with each duplicated value") },
  switches: ["reportErrors", "first"],
  example: "jsonDupesForKeys /services host",
  async *run({ prefix = "", first, ...query }, shell) {
    const pathsByValue = new Map<string, string[]>();
    for await (const { path, text } of valuesOf(shell, query)) {
      const nameAt = path.lastIndexOf("/") + 1;
      if (!path.startsWith(prefix, nameAt)) continue;
      const key = JSON.stringify([path.slice(0, nameAt), text]);
      const paths = pathsByValue.get(key) ?? [];
      paths.push(path);
      pathsByValue.set(key, paths);
    }
    const duplicates = [...pathsByValue.values()].flatMap((paths) =>
      paths.length < 2 ? [] : paths.slice(first ? 0 : 1),
    );
    for (const path of duplicates.sort()) yield { kind: "path", path };
  },
});

/** Commands that compare the value of one JSON key across many nodes. */
export const jsonReports: readonly Command[] = [countValues, dupes];
