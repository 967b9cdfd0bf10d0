/**
 * A subtree as text, in JSON or YAML: one entry for each node, under its path.
 *
 *   /app: null
 *   /app/port: "8080"
 *   /app/key: { data: "wP8=", encoding: base64, acl: ["digest:frank:…:cdrwa"] }
 *   /app/jobs: { data: null, container: true }
 *   /app/lease: { data: "mine", ttl: 60000 }
 *   /app/queue: { data: null, sequence: 42 }
 *
 * The files of zk-shell's `cp … json://` are read, too: `content` in base64, and `acls`.
 */
import type { ACL } from "@vivarium/client";
import { escapeControlsInLines } from "@vivarium/core/base";
import { MAX_SEQUENCE, MAX_TTL_MS } from "@vivarium/core/protocol";
import { accessList } from "../commands/parameters.ts";
import { UsageError } from "../language/usage-error.ts";
import { aclEntry, dataFields } from "../results/json.ts";
import { type Entry, isOpen, type Lifetime } from "./live-tree.ts";

type Written = string | number | boolean | null | { readonly [field: string]: unknown };

/** Whether the file is YAML, by its name. */
export const isYaml = (file: string): boolean => /\.ya?ml$/.test(file);

/** The text, piece by piece, with its line breaks: the whole of a large tree is never held as one. */
export async function* writeEntries(
  entries: AsyncIterable<readonly [path: string, entry: Entry]> | Iterable<readonly [path: string, entry: Entry]>,
  asYaml: boolean,
): AsyncGenerator<string, void, undefined> {
  const yaml = asYaml ? (await import("yaml")).default : undefined;
  let isFirst = true;
  for await (const [path, entry] of entries) {
    const written = plainest(entry);
    // In a block the library loses spaces that nothing follows, so what is only white space is written in quotes.
    const blockQuote = /\S/.test(entry.data?.toString() ?? "");
    if (yaml !== undefined) yield yamlText(yaml, { [path || "/"]: written }, blockQuote);
    else yield `${isFirst ? "{" : ","}\n  ${JSON.stringify(path || "/")}: ${JSON.stringify(written)}`;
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

/** Only what there is to say: most nodes are a text that anybody may change. */
function plainest({ data, acl, lifetime, sequence }: Entry): Written {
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
  // The library compares each key with all before it, which for a large tree takes minutes.
  const document = yaml.parseDocument(text, { uniqueKeys: false });
  if (document.errors.length > 0) throw document.errors[0];
  yaml.visit(document, {
    Map(_, { items }) {
      const names = new Set<string>();
      for (const { key, value } of items) {
        const name = String(key);
        if (names.has(name)) throw new Error(`${name} is there twice`);
        names.add(name);
        // Data is what was written: 1.10 is not 1.1.
        const isData = name.startsWith("/") || name === "data";
        if (isData && yaml.isScalar(value) && value.value !== null) value.value = value.source;
      }
    },
  });
  return document.toJS();
}

/** By their paths, as they are in the file. @throws UsageError that says what is wrong with which entry */
export async function readEntries(text: string, file: string): Promise<Map<string, Entry>> {
  let all: unknown;
  try {
    all = isYaml(file) ? await parseYaml(text) : JSON.parse(text);
  } catch (error) {
    throw new UsageError(`${file} cannot be read: ${(error as Error).message}`);
  }
  if (typeof all !== "object" || all === null || Array.isArray(all))
    throw new UsageError(`${file} holds no entries. They are written path: data.`);
  const entries = new Map<string, Entry>();
  for (const [path, written] of Object.entries(all)) {
    if (!path.startsWith("/")) throw new UsageError(`${file}: "${path}" is not a path: it does not begin with /.`);
    entries.set(path === "/" ? "" : path, entryOf(written as Written, `${file}: ${path}`));
  }
  return entries;
}

const FIELDS = new Set(["data", "encoding", "acl", "container", "ttl", "sequence", "content", "acls"]);

function entryOf(written: Written, where: string): Entry {
  if (written === null) return { data: null };
  if (typeof written !== "object") return { data: Buffer.from(String(written)) };
  const unknown = Object.keys(written).find((field) => !FIELDS.has(field));
  if (unknown !== undefined || Array.isArray(written)) {
    throw new UsageError(
      `${where}: ${unknown} is none of data, encoding, acl, container and ttl, nor sequence. Data that is JSON is written as a text.`,
    );
  }
  const { data, encoding, acl, content, acls } = written;
  const text = data ?? content ?? null;
  const isBase64 = encoding === "base64" || content !== undefined;
  const list = acls === undefined ? readAcl(acl, where) : (acls as ACL[]);
  return {
    data: text === null ? null : Buffer.from(String(text), isBase64 ? "base64" : "utf8"),
    acl: list === undefined || isOpen(list) ? undefined : list,
    lifetime: readLifetime(written, where),
    sequence: readSequence(written["sequence"], where),
  };
}

function readSequence(sequence: unknown, where: string): number | undefined {
  if (sequence === undefined) return undefined;
  if (typeof sequence === "number" && Number.isInteger(sequence) && sequence >= 0 && sequence <= MAX_SEQUENCE) {
    return sequence;
  }
  throw new UsageError(
    `${where}: sequence must be a whole number from 0 to ${MAX_SEQUENCE}, not ${JSON.stringify(sequence)}.`,
  );
}

function readLifetime(
  { container = false, ttl }: { readonly [field: string]: unknown },
  where: string,
): Lifetime | undefined {
  if (typeof container !== "boolean") throw new UsageError(`${where}: container is true or false.`);
  if (ttl === undefined) return container ? "container" : undefined;
  if (container) throw new UsageError(`${where}: a container has no ttl.`);
  if (typeof ttl !== "number" || !Number.isInteger(ttl) || ttl < 1 || ttl > MAX_TTL_MS) {
    throw new UsageError(`${where}: ttl is a number of milliseconds from 1 to ${MAX_TTL_MS}.`);
  }
  return { ttlMs: ttl };
}

function readAcl(acl: unknown, where: string): ACL[] | undefined {
  if (acl === undefined) return undefined;
  if (!Array.isArray(acl)) throw new UsageError(`${where}: acl is a list, such as ["world:anyone:r"].`);
  return acl.flatMap((entry) => accessList.read(String(entry), { resolve: (word) => word }));
}
