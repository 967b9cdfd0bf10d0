/**
 * Commands for nodes that contain JSON. Key paths have the form "a.b.0.c". Updates are conditional on the node's
 * version, so they never overwrite a concurrent change.
 */
import type { ZooKeeper } from "@vivarium/client";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { notice, value } from "../results/result.ts";
import { type Command, command, type Shell } from "./command.ts";
import { booleanFlag, oneOf, oneOrMore, optional, path, required, text } from "./parameters.ts";
import { readNodes } from "./walk.ts";

type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

const types = ["str", "int", "float", "bool", "json"] as const;

/**
 * Converts an argument to a JSON value of the given type.
 *
 * @throws ShellUsageError if the text is not valid for that type
 */
function typedValue(text: string, type: string): Json {
  if (type === "str") return text;
  rejectUnsafeIntegers(text);
  if (type === "bool") return /^(true|yes|1)$/i.test(text);
  const number =
    type === "int" ? /^-?\d+$/.test(text) : type === "float" && text.trim() !== "" && !Number.isNaN(Number(text));
  if (number) return Number(text);
  const parsed = type === "json" ? parse(text) : undefined;
  if (parsed === undefined)
    throw new ShellUsageError(`"${text}" is not a valid ${type} value. Supported types: ${types.join(", ")}.`);
  return parsed;
}

/**
 * Rejects integers that would lose precision as JavaScript numbers, such as 64-bit IDs.
 *
 * @throws ShellUsageError
 */
function rejectUnsafeIntegers(json: string): void {
  for (const [token] of json.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[\d.eE]+/g)) {
    if (!/^\d{16,}$/.test(token) || String(Number(token)) === token) continue;
    throw new ShellUsageError(
      `The number ${token} would lose precision, so nothing was changed. Use edit or set for this node.`,
    );
  }
}

/** Parses JSON. Returns undefined if the text is invalid. */
function parse(text: string): Json | undefined {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return undefined;
  }
}

const ownProperty = (json: Json | undefined, key: string): Json | undefined =>
  typeof json === "object" && json !== null && Object.hasOwn(json, key)
    ? (json as { [key: string]: Json })[key]
    : undefined;

const at = (json: Json, keys: string): Json | undefined =>
  keys === "" ? json : keys.split(".").reduce<Json | undefined>((container, key) => ownProperty(container, key), json);

/** Replaces the value at the key path `keys`, and creates missing intermediate objects. */
function updateAt(json: Json, keys: string, update: (before: Json | undefined) => Json | undefined): void {
  const names = keys.split(".");
  const last = names.pop() ?? "";
  let container = json as { [key: string]: Json };
  for (const name of names) {
    const next = ownProperty(container, name) ?? {};
    if (typeof next !== "object" || next === null)
      throw new ShellUsageError(`Cannot set ${keys}: ${name} is not an object or array.`);
    // defineProperty prevents prototype pollution through keys such as "__proto__".
    if (ownProperty(container, name) === undefined)
      Object.defineProperty(container, name, { value: next, enumerable: true, writable: true, configurable: true });
    container = next as { [key: string]: Json };
  }
  const after = update(ownProperty(container, last));
  if (after === undefined) delete container[last];
  else Object.defineProperty(container, last, { value: after, enumerable: true, writable: true, configurable: true });
}

async function readJson(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<{ json: Json; version: number }> {
  const { data, stat } = await zk.getData(path, { signal });
  const json = parse(data?.toString() ?? "");
  if (json === undefined) throw new ShellUsageError(`Path ${path} has bad JSON.`);
  rejectUnsafeIntegers(String(data));
  return { json, version: stat.version };
}

async function edit(
  shell: Shell,
  { path, confirm }: { path: string; confirm?: boolean },
  mutate: (json: Json) => void,
): Promise<void> {
  const { zk, signal } = shell;
  const { json, version } = await readJson(zk, path, signal);
  if (typeof json !== "object" || json === null)
    throw new ShellUsageError(`The JSON in ${path} is not an object or array.`);
  const before = JSON.stringify(json);
  mutate(json);
  if (confirm === true) {
    shell.show(notice(`- ${before}\n+ ${JSON.stringify(json)}`));
    await shell.confirm("Apply update?");
  }
  await zk.setData(path, JSON.stringify(json), { version, signal });
}

interface JsonNode {
  readonly path: string;
  /** Undefined if the node's data is not valid JSON. */
  readonly json: Json | undefined;
}

export async function* readJsonNodes(
  { zk, signal, progress }: Shell,
  path: string,
  recursive: boolean,
): AsyncGenerator<JsonNode> {
  for await (const node of readNodes(zk, path, { signal, progress, depth: recursive ? undefined : 0 })) {
    if (!recursive || node.depth > 0) yield { path: node.path, json: parse(Buffer.from(node.data ?? "").toString()) };
  }
}

const recursiveFlag = { recursive: booleanFlag("R", "Process all descendants and show their paths") };

const valid = command({
  name: "jsonValid",
  aliases: ["json_valid"],
  topic: "json",
  description: "Checks whether a node contains valid JSON.",
  args: { path: required(path) },
  flags: recursiveFlag,
  switches: ["recursive"],
  example: "jsonValid /app -R",
  async *run({ path, recursive }, shell) {
    for await (const { path: each, json } of readJsonNodes(shell, path, recursive)) {
      const verdict = json === undefined ? "no." : "yes.";
      yield value({ path: each, valid: json !== undefined }, recursive ? `${each}: ${verdict}` : verdict);
    }
  },
});

const cat = command({
  name: "jsonCat",
  aliases: ["json_cat"],
  topic: "json",
  description: "Pretty-prints a node's JSON.",
  args: { path: required(path) },
  flags: recursiveFlag,
  switches: ["recursive"],
  example: "jsonCat /app/config",
  async *run({ path, recursive }, shell) {
    for await (const { path: each, json } of readJsonNodes(shell, path, recursive)) {
      if (json === undefined) yield notice(`Path ${each} has bad JSON.`);
      else yield value(json, `${recursive ? `${each}:\n` : ""}${JSON.stringify(json, null, 4)}`);
    }
  },
});

export const formatJsonValue = (json: Json): string => (typeof json === "string" ? json : JSON.stringify(json));

/**
 * Returns the value at a key path, or expands a template such as "#{host}:#{port}". Returns undefined if a key is
 * missing.
 */
export function valueAt(json: Json, keys: string): Json | undefined {
  const parts = keys.split(/#\{\s*(.*?)\s*\}/);
  if (parts.length === 1) return at(json, keys);
  const values = parts.map((part, index) => (index % 2 === 0 ? part : at(json, part)));
  return values.every((resolvedPart) => resolvedPart !== undefined) ? values.map(formatJsonValue).join("") : undefined;
}

const get = command({
  name: "jsonGet",
  aliases: ["json_get"],
  topic: "json",
  description: "Shows one value of a node's JSON.",
  args: { path: required(path), keys: required(text) },
  flags: recursiveFlag,
  switches: ["recursive"],
  example: "jsonGet /app/config server.port",
  async *run({ path, keys, recursive }, shell) {
    for await (const { path: each, json } of readJsonNodes(shell, path, recursive)) {
      const keyValue = json === undefined ? undefined : valueAt(json, keys);
      const problem = json === undefined ? `Path ${each} has bad JSON.` : `Path ${each} has no key ${keys}.`;
      if (keyValue === undefined && !recursive) throw new ShellUsageError(problem);
      if (keyValue === undefined) yield notice(problem);
      else
        yield value(
          recursive ? { path: each, value: keyValue } : keyValue,
          `${recursive ? `${each}: ` : ""}${formatJsonValue(keyValue)}`,
        );
    }
  },
});

const confirm = booleanFlag("", "Show the change and ask for confirmation");
const updateArgs = { path: required(path), keys: required(text), value: required(text), type: optional(oneOf(types)) };

const set = command({
  name: "jsonSet",
  aliases: ["json_set"],
  topic: "json",
  description: "Sets one value in a node's JSON.",
  args: updateArgs,
  flags: { confirm },
  switches: ["confirm"],
  example: "jsonSet /app/config server.port 8080 int",
  writes: true,
  run: ({ path, keys, value, type = "str", confirm }, shell) =>
    edit(shell, { path, confirm }, (json) => updateAt(json, keys, () => typedValue(value, type))),
});

const setMany = command({
  name: "jsonSetMany",
  aliases: ["json_set_many"],
  topic: "json",
  description: "Sets several values in a node's JSON atomically. Give a key, a value and a type for each.",
  args: { path: required(path), changes: oneOrMore(text) },
  flags: {},
  example: "jsonSetMany /app/config server.port 8080 int server.host web str",
  writes: true,
  async run({ path, changes }, shell) {
    if (changes.length % 3 !== 0)
      throw new ShellUsageError("jsonSetMany: expected groups of three arguments: key, value and type.");
    await edit(shell, { path }, (json) => {
      for (let from = 0; from < changes.length; from += 3) {
        const [keys = "", value = "", type = ""] = changes.slice(from, from + 3);
        updateAt(json, keys, () => typedValue(value, type));
      }
    });
  },
});

function listOf(json: Json | undefined, keys: string): Json[] {
  if (Array.isArray(json)) return json;
  throw new ShellUsageError(`${keys} is not an array.`);
}

const append = command({
  name: "jsonAppend",
  aliases: ["json_append"],
  topic: "json",
  description: "Appends a value to an array in a node's JSON.",
  args: updateArgs,
  flags: { confirm },
  switches: ["confirm"],
  example: "jsonAppend /app/config hosts web-3",
  writes: true,
  run: ({ path, keys, value, type = "str", confirm }, shell) =>
    edit(shell, { path, confirm }, (json) =>
      updateAt(json, keys, (before) => [...listOf(before, keys), typedValue(value, type)]),
    ),
});

const remove = command({
  name: "jsonRemove",
  aliases: ["json_remove"],
  topic: "json",
  description: "Removes a value from an array in a node's JSON.",
  args: updateArgs,
  flags: { removeAll: booleanFlag("a", "Remove all occurrences instead of only the first"), confirm },
  switches: ["removeAll", "confirm"],
  example: "jsonRemove /app/config hosts web-3",
  writes: true,
  run: ({ path, keys, value, type = "str", removeAll, confirm }, shell) =>
    edit(shell, { path, confirm }, (json) => {
      const unwanted = JSON.stringify(typedValue(value, type));
      updateAt(json, keys, (before) => {
        const list = listOf(before, keys);
        const first = list.findIndex((each) => JSON.stringify(each) === unwanted);
        return list.filter((each, at) => (removeAll ? JSON.stringify(each) !== unwanted : at !== first));
      });
    }),
});

export const jsonNodes: readonly Command[] = [valid, cat, get, set, setMany, append, remove];
