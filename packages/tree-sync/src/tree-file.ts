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
import { decodeText, escapeControlsInLines } from "@vivarium/core/base";
import { type ACL, MAX_SEQUENCE, MAX_TTL_MS, pathProblem, permsOf } from "@vivarium/core/protocol";
import { aclEntryText, type Entry, isOpenAcl, type Lifetime } from "./entry.ts";
import { TreeSyncError } from "./tree-store.ts";

type Fields = { readonly [field: string]: unknown };

const encoder = new TextEncoder();
const losslessDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Omits the open ACL, which a new node gets by default, so that most nodes are written as a plain string. */
export const exportedEntry = (entry: Entry): Entry => (isOpenAcl(entry.acl) ? { ...entry, acl: undefined } : entry);

/** Whether the file is YAML, by its name. */
export const isYaml = (file: string): boolean => /\.ya?ml$/i.test(file);

/** Serializes entries as a stream of text chunks, so that a large tree is never held in one string. */
export async function* writeEntries(
  entries: AsyncIterable<readonly [path: string, entry: Entry]> | Iterable<readonly [path: string, entry: Entry]>,
  asYaml: boolean,
): AsyncGenerator<string, void, undefined> {
  const yaml = asYaml ? (await import("yaml")).default : undefined;
  let isFirst = true;
  for await (const [path, entry] of entries) {
    const serialized = serializeEntry(entry);
    if (yaml !== undefined) yield yamlText(yaml, { [path || "/"]: serialized });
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
function yamlText(yaml: Pick<typeof import("yaml"), "stringify" | "parseDocument">, value: object): string {
  const text = yaml.stringify(value, { lineWidth: 0, doubleQuotedAsJSON: true });
  const json = JSON.stringify(value);
  // The yaml package alters some multi-line text, such as lines that contain only spaces.
  const readsBack = () => {
    const document = yaml.parseDocument(text);
    return document.errors.length === 0 && JSON.stringify(document) === json;
  };
  if (escapeControlsInLines(text) === text && (!json.includes("\\n") || readsBack())) return text;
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
function serializeEntry({ data, acl, lifetime, sequence, exportedFrom }: Entry): string | null | Fields {
  const fields = dataFields(data);
  const isPersistent = lifetime === undefined || lifetime === "persistent";
  if (isPersistent && [acl, sequence, exportedFrom, fields.encoding].every((field) => field === undefined))
    return fields.data;
  return {
    ...fields,
    ...(acl === undefined ? {} : { acl: acl.map(aclEntryText) }),
    ...(lifetime === "container" ? { container: true } : {}),
    ...(typeof lifetime === "object" ? { ttl: lifetime.ttlMs } : {}),
    ...(sequence === undefined ? {} : { sequence }),
    ...(exportedFrom === undefined ? {} : { exportedFrom }),
  };
}

function dataFields(data: Uint8Array | null): { data: string | null; encoding?: "base64" } {
  if (data === null) return { data };
  try {
    return { data: losslessDecoder.decode(data) };
  } catch {
    return { data: toBase64(data), encoding: "base64" };
  }
}

export function toBase64(bytes: Uint8Array): string {
  // Convert in chunks, because a function call takes a limited number of arguments.
  const chunks = Array.from({ length: Math.ceil(bytes.length / 8192) }, (_, part) =>
    String.fromCharCode(...bytes.subarray(part * 8192, (part + 1) * 8192)),
  );
  return btoa(chunks.join(""));
}

/** Like `JSON.parse`, but refuses what that would silently alter: duplicate keys, and numbers such as 1.10 or 2⁶⁴. */
function parseJson(text: string): unknown {
  const document: unknown = JSON.parse(text);
  const openObjects: Set<string>[] = [];
  let lastString = "";
  for (const token of jsonTokens(text)) {
    if (token.startsWith('"')) lastString = token;
    else if (token === "{") openObjects.push(new Set());
    else if (token === "}") openObjects.pop();
    else if (token === ":") {
      const key: string = JSON.parse(lastString);
      if (openObjects.at(-1)?.has(key)) throw new Error(`duplicate key ${key}`);
      openObjects.at(-1)?.add(key);
    } else if (String(Number(token)) !== token) {
      throw new Error(`the number ${token} would become ${Number(token)}; put it in quotes`);
    }
  }
  return document;
}

/** Yields the strings, numbers, braces and colons of valid JSON. */
function* jsonTokens(text: string): Iterable<string> {
  const tokens = /["{}:]|-?\d[\d.eE+-]*/g;
  for (let match = tokens.exec(text); match !== null; match = tokens.exec(text)) {
    if (match[0] === '"') {
      let end = tokens.lastIndex;
      while (text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
      tokens.lastIndex = end + 1;
    }
    yield text.slice(match.index, tokens.lastIndex);
  }
}

async function parseYaml(text: string): Promise<unknown> {
  const yaml = (await import("yaml")).default;
  // The yaml package's duplicate key check is quadratic and takes minutes for a large tree, so check with a Set
  // instead.
  const document = yaml.parseDocument(text, { uniqueKeys: false });
  const [problem] = [...document.errors, ...document.warnings];
  if (problem !== undefined) throw problem;
  yaml.visit(document, {
    Scalar(_, { tag }) {
      if (tag !== undefined && tag !== "tag:yaml.org,2002:str")
        throw new Error(`the tag ${tag} is not supported; put the value in quotes`);
    },
    Map(_, { items }) {
      const names = new Set<string>();
      for (const { key, value } of items) {
        const name = String(key);
        if (names.has(name)) throw new Error(`duplicate key ${name}`);
        names.add(name);
        // Keep the source text of the data, so that 1.10 does not become 1.1.
        const isData = name.startsWith("/") || name === "data" || name === "content";
        if (isData && yaml.isScalar(value) && value.value !== null) value.value = value.source;
      }
    },
  });
  return document.toJS();
}

/**
 * Parses the JSON or YAML syntax of a tree file. Pass the result to {@link entriesOf}.
 *
 * @throws TreeSyncError
 */
export async function parseTreeFile(bytes: Uint8Array, file: string, asYaml = isYaml(file)): Promise<unknown> {
  try {
    const text = decodeText(bytes);
    return asYaml ? await parseYaml(text) : parseJson(text);
  } catch (error) {
    throw new TreeSyncError(`Cannot parse ${file}: ${(error as Error).message}`);
  }
}

/**
 * Validates a parsed tree file, and returns its entries by path.
 *
 * @throws TreeSyncError that names the invalid entry
 */
export function entriesOf(document: unknown, file: string): Map<string, Entry> {
  if (!isMap(document)) throw new TreeSyncError(`${file} must contain a map from paths to data.`);
  const entries = new Map<string, Entry>();
  for (const [path, serialized] of Object.entries(document)) {
    const problem = pathProblem(path);
    if (problem !== undefined) throw new TreeSyncError(`${file}: ${JSON.stringify(path)} is not a path: ${problem}.`);
    entries.set(path === "/" ? "" : path, entryOf(serialized, `${file}: ${path}`));
  }
  return entries;
}

const isMap = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;

const FIELDS = new Set(["data", "encoding", "acl", "container", "ttl", "sequence", "exportedFrom", "content", "acls"]);

function entryOf(serialized: unknown, where: string): Entry {
  if (!isMap(serialized) || Object.keys(serialized).length === 0)
    return { data: readData(serialized, undefined, where) };
  const unknown = Object.keys(serialized).find((field) => !FIELDS.has(field));
  if (unknown !== undefined) {
    throw new TreeSyncError(
      `${where}: unknown field ${unknown}; expected data, encoding, acl, container, ttl or sequence. To store JSON in a node, write it as a string.`,
    );
  }
  const { data, encoding, acl, content, acls } = serialized;
  if ((data !== undefined && content !== undefined) || (acl !== undefined && acls !== undefined))
    throw new TreeSyncError(`${where}: use only one of data and content, and only one of acl and acls.`);
  return {
    data: readData(data ?? content ?? null, content === undefined ? encoding : (encoding ?? "base64"), where),
    ...(data === undefined && content === undefined ? { omitsData: true } : {}),
    acl: acls === undefined ? readAcl(acl, where) : readZkShellAcl(acls, where),
    lifetime: readLifetime(serialized, where),
    sequence: readSequence(serialized["sequence"], where),
    ...readOrigin(serialized, where),
  };
}

function readOrigin({ exportedFrom }: Fields, where: string): Pick<Entry, "exportedFrom"> {
  if (exportedFrom === undefined) return {};
  if (typeof exportedFrom === "string" && pathProblem(exportedFrom) === undefined) return { exportedFrom };
  throw new TreeSyncError(`${where}: exportedFrom must be an absolute path, not ${JSON.stringify(exportedFrom)}.`);
}

function readSequence(sequence: unknown, where: string): number | undefined {
  if (sequence === undefined) return undefined;
  if (typeof sequence === "number" && Number.isInteger(sequence) && sequence >= 0 && sequence <= MAX_SEQUENCE) {
    return sequence;
  }
  throw new TreeSyncError(
    `${where}: sequence must be an integer from 0 to ${MAX_SEQUENCE}, not ${JSON.stringify(sequence)}.`,
  );
}

function readLifetime({ container = false, ttl }: Fields, where: string): Lifetime | undefined {
  if (typeof container !== "boolean") throw new TreeSyncError(`${where}: container must be true or false.`);
  if (ttl === undefined) return container ? "container" : undefined;
  if (container) throw new TreeSyncError(`${where}: a container cannot have a ttl.`);
  if (typeof ttl !== "number" || !Number.isInteger(ttl) || ttl < 1 || ttl > MAX_TTL_MS) {
    throw new TreeSyncError(`${where}: ttl must be an integer number of milliseconds from 1 to ${MAX_TTL_MS}.`);
  }
  return { ttlMs: ttl };
}

function readData(data: unknown, encoding: unknown, where: string): Uint8Array | null {
  if (encoding !== undefined && encoding !== "base64")
    throw new TreeSyncError(`${where}: encoding must be base64 or omitted, not ${JSON.stringify(encoding)}.`);
  if (data === null) return null;
  if (typeof data === "object")
    throw new TreeSyncError(`${where}: data cannot be a map or a list. To store JSON in a node, write it as a string.`);
  const text = String(data);
  if (/\p{Surrogate}/u.test(text))
    throw new TreeSyncError(`${where}: data is not valid Unicode. Write binary data with encoding: base64.`);
  if (encoding === undefined) return encoder.encode(text);
  try {
    const binary = atob(text);
    return new Uint8Array(binary.length).map((_, at) => binary.charCodeAt(at));
  } catch {
    throw new TreeSyncError(`${where}: data is not valid Base64.`);
  }
}

/** Each item is exactly one entry, because an ID can contain commas and colons. */
function readAcl(acl: unknown, where: string): ACL[] | undefined {
  if (acl === undefined) return undefined;
  if (!Array.isArray(acl) || acl.length === 0)
    throw new TreeSyncError(`${where}: acl must be a list with at least one entry, such as ["world:anyone:r"].`);
  return acl.map((item: unknown) => {
    const [, scheme, id = "", letters = ""] =
      /^([^:]+):(.*):([cdrwa]*|-?\d+)$/s.exec(typeof item === "string" ? item : "") ?? [];
    const perms = permsOf(letters) ?? Number(letters);
    if (scheme !== undefined && isInt32(perms) && (scheme !== "world" || id === "anyone"))
      return { perms, id: { scheme, id } };
    throw new TreeSyncError(
      `${where}: ${JSON.stringify(item)} is not an ACL entry. Expected one scheme:id:permissions, with permissions from cdrwa, such as world:anyone:r`,
    );
  });
}

const isInt32 = (value: unknown): value is number => typeof value === "number" && value === (value | 0);

/** zk-shell writes an empty list if the source has no ACL. */
function readZkShellAcl(acls: unknown, where: string): ACL[] | undefined {
  const isEntry = (item: Partial<ACL> | null) =>
    isInt32(item?.perms) && typeof item.id?.scheme === "string" && typeof item.id.id === "string";
  if (!Array.isArray(acls) || !acls.every(isEntry))
    throw new TreeSyncError(`${where}: acls must be a list of { perms, id: { scheme, id } }.`);
  return acls.length === 0 ? undefined : acls;
}
