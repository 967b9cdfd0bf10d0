/**
 * Reads and writes tree files. A tree file is a JSON or YAML map from paths to nodes:
 *
 *   /app: null
 *   /app/port: "8080"
 *   /app/key: { data: "wP8=", encoding: base64, acl: ["digest:frank:…:cdrwa"] }
 *   /app/jobs: { data: null, container: true }
 *   /app/lease: { data: "mine", ttl: 60000 }
 *   /app/queue: { data: null, sequence: 42 }
 *
 * The reader also accepts the output of zk-shell's `cp … json://`, which has the fields `content` (base64) and `acls`.
 */
import type { ACL } from "@vivarium/client";
import { escapeControlsInLines } from "@vivarium/core/base";
import { MAX_SEQUENCE, MAX_TTL_MS } from "@vivarium/core/protocol";
import { accessList } from "../commands/parameters.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { aclEntry, dataFields } from "../results/json.ts";
import { type Entry, isOpenAcl, type Lifetime } from "./live-tree.ts";

type SerializedEntry = string | number | boolean | null | { readonly [field: string]: unknown };

/** Whether the file is YAML, by its name. */
export const isYaml = (file: string): boolean => /\.ya?ml$/.test(file);

/** Serializes entries as a stream of text chunks, so that a large tree is never held in one string. */
export async function* writeEntries(
  entries: AsyncIterable<readonly [path: string, entry: Entry]> | Iterable<readonly [path: string, entry: Entry]>,
  asYaml: boolean,
): AsyncGenerator<string, void, undefined> {
  const yaml = asYaml ? (await import("yaml")).default : undefined;
  let isFirst = true;
  for await (const [path, entry] of entries) {
    const serialized = serializeEntry(entry);
    // The yaml package drops trailing spaces in block scalars, so whitespace-only data is quoted instead.
    const blockQuote = /\S/.test(entry.data?.toString() ?? "");
    if (yaml !== undefined) yield yamlText(yaml, { [path || "/"]: serialized }, blockQuote);
    else yield `${isFirst ? "{" : ","}\n  ${JSON.stringify(path || "/")}: ${JSON.stringify(serialized)}`;
    isFirst = false;
  }
  if (isFirst) yield "{}\n";
  else if (yaml === undefined) yield "\n}\n";
}

/**
 * Writes YAML without control characters, so that commands that escape their output do not change its meaning. Escape
 * sequences are only read within double quotes.
 */
function yamlText(yaml: Pick<typeof import("yaml"), "stringify">, value: object, blockQuote: boolean): string {
  const text = yaml.stringify(value, { lineWidth: 0, blockQuote });
  if (escapeControlsInLines(text) === text) return text;
  return escapeControlsInLines(
    yaml.stringify(value, {
      lineWidth: 0,
      defaultKeyType: "QUOTE_DOUBLE",
      defaultStringType: "QUOTE_DOUBLE",
      doubleQuotedAsJSON: true,
    }),
  );
}

/** Returns the shortest form of an entry. Text data with default settings is written as a plain string. */
function serializeEntry({ data, acl, lifetime, sequence }: Entry): SerializedEntry {
  const fields = dataFields(data);
  if ([acl, lifetime, sequence, fields.encoding].every((field) => field === undefined)) return fields.data;
  return {
    ...fields,
    ...(acl === undefined ? {} : { acl: acl.map(aclEntry) }),
    ...(lifetime === "container" ? { container: true } : {}),
    ...(typeof lifetime === "object" ? { ttl: lifetime.ttlMs } : {}),
    ...(sequence === undefined ? {} : { sequence }),
  };
}

async function parseYaml(text: string): Promise<unknown> {
  const yaml = (await import("yaml")).default;
  // The yaml package's duplicate key check is quadratic and takes minutes for a large tree, so check with a Set
  // instead.
  const document = yaml.parseDocument(text, { uniqueKeys: false });
  if (document.errors.length > 0) throw document.errors[0];
  yaml.visit(document, {
    Map(_, { items }) {
      const names = new Set<string>();
      for (const { key, value } of items) {
        const name = String(key);
        if (names.has(name)) throw new Error(`duplicate key ${name}`);
        names.add(name);
        // Keep the source text of the data, so that 1.10 does not become 1.1.
        const isData = name.startsWith("/") || name === "data";
        if (isData && yaml.isScalar(value) && value.value !== null) value.value = value.source;
      }
    },
  });
  return document.toJS();
}

/**
 * Parses a tree file into entries by path.
 *
 * @throws ShellUsageError that names the invalid entry
 */
export async function readEntries(text: string, file: string): Promise<Map<string, Entry>> {
  let all: unknown;
  try {
    all = isYaml(file) ? await parseYaml(text) : JSON.parse(text);
  } catch (error) {
    throw new ShellUsageError(`Cannot parse ${file}: ${(error as Error).message}`);
  }
  if (typeof all !== "object" || all === null || Array.isArray(all))
    throw new ShellUsageError(`${file} must contain a map from paths to data.`);
  const entries = new Map<string, Entry>();
  for (const [path, serialized] of Object.entries(all)) {
    if (!path.startsWith("/")) throw new ShellUsageError(`${file}: "${path}" is not a path; paths must start with /.`);
    entries.set(path === "/" ? "" : path, entryOf(serialized as SerializedEntry, `${file}: ${path}`));
  }
  return entries;
}

const FIELDS = new Set(["data", "encoding", "acl", "container", "ttl", "sequence", "content", "acls"]);

function entryOf(serialized: SerializedEntry, where: string): Entry {
  if (serialized === null) return { data: null };
  if (typeof serialized !== "object") return { data: Buffer.from(String(serialized)) };
  const unknown = Object.keys(serialized).find((field) => !FIELDS.has(field));
  if (unknown !== undefined || Array.isArray(serialized)) {
    throw new ShellUsageError(
      `${where}: unknown field ${unknown}; expected data, encoding, acl, container, ttl or sequence. To store JSON in a node, write it as a string.`,
    );
  }
  const { data, encoding, acl, content, acls } = serialized;
  const text = data ?? content ?? null;
  const isBase64 = encoding === "base64" || content !== undefined;
  const list = acls === undefined ? readAcl(acl, where) : (acls as ACL[]);
  return {
    data: text === null ? null : Buffer.from(String(text), isBase64 ? "base64" : "utf8"),
    acl: list === undefined || isOpenAcl(list) ? undefined : list,
    lifetime: readLifetime(serialized, where),
    sequence: readSequence(serialized["sequence"], where),
  };
}

function readSequence(sequence: unknown, where: string): number | undefined {
  if (sequence === undefined) return undefined;
  if (typeof sequence === "number" && Number.isInteger(sequence) && sequence >= 0 && sequence <= MAX_SEQUENCE) {
    return sequence;
  }
  throw new ShellUsageError(
    `${where}: sequence must be an integer from 0 to ${MAX_SEQUENCE}, not ${JSON.stringify(sequence)}.`,
  );
}

function readLifetime(
  { container = false, ttl }: { readonly [field: string]: unknown },
  where: string,
): Lifetime | undefined {
  if (typeof container !== "boolean") throw new ShellUsageError(`${where}: container must be true or false.`);
  if (ttl === undefined) return container ? "container" : undefined;
  if (container) throw new ShellUsageError(`${where}: a container cannot have a ttl.`);
  if (typeof ttl !== "number" || !Number.isInteger(ttl) || ttl < 1 || ttl > MAX_TTL_MS) {
    throw new ShellUsageError(`${where}: ttl must be an integer number of milliseconds from 1 to ${MAX_TTL_MS}.`);
  }
  return { ttlMs: ttl };
}

function readAcl(acl: unknown, where: string): ACL[] | undefined {
  if (acl === undefined) return undefined;
  if (!Array.isArray(acl)) throw new ShellUsageError(`${where}: acl must be a list, such as ["world:anyone:r"].`);
  return acl.flatMap((entry) => accessList.read(String(entry), { resolve: (token) => token }));
}
