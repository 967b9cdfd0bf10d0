import { readFile, writeFile } from "node:fs/promises";
import { type ClientOptions, connect, type ZooKeeper } from "@vivarium/client";
import { FileMode } from "@vivarium/core/runtime";
import type { Shell } from "../commands/command.ts";
import { isInside, type TaskContext } from "../commands/walk.ts";
import { ShellUsageError } from "../language/shell-usage-error.ts";
import { applyChanges, type Change, changesBetween } from "./changes.ts";
import { readLifetimes, type ServerFiles } from "./lifetimes.ts";
import { collectTree, type Entry, type LiveEntry } from "./live-tree.ts";
import { isYaml, readEntries, writeEntries } from "./tree-file.ts";

/**
 * The source or destination of a copy: a node of this ensemble (`/app`), a node of another ensemble
 * (`zk://host:2181/app`), a file with one node's data (`file:///etc/hosts`), or a tree file (`backup.yaml`, or
 * `json://!tmp!backup.json/app` in zk-shell's syntax).
 */
export interface Location {
  /** The name to show in messages. */
  readonly name: string;
  /** Reads the entries. The map is empty if the location does not exist. */
  read(recursive: boolean, files?: ServerFiles): Promise<Map<string, LiveEntry>>;
  /** Updates the location to match `desired`, and returns the changes that were made. */
  write(
    desired: ReadonlyMap<string, Entry>,
    options: { prune: boolean; maxSequenceSteps?: number | undefined },
  ): Promise<Change[]>;
  close(): Promise<void>;
}

export async function openLocation(arg: string, shell: Shell): Promise<Location> {
  const [, scheme, rest = ""] = /^(\w+):\/\/(.*)$/s.exec(arg) ?? [];
  if (scheme === undefined) {
    return /\.(json|ya?ml)$/.test(arg) && !arg.startsWith("/")
      ? treeFile(arg, "")
      : nodeLocation({ zk: shell.zk, hosts: shell.connection.hosts, root: shell.resolve(arg) }, shell);
  }
  const slash = rest.indexOf("/") === -1 ? rest.length : rest.indexOf("/");
  if (scheme === "file") return dataFile(rest);
  if (scheme === "json")
    return treeFile(rest.slice(0, slash).replaceAll("!", "/"), rest.slice(slash).replace(/\/$/, ""));
  if (scheme !== "zk" && scheme !== "zks")
    throw new ShellUsageError(`Unsupported scheme in ${arg}: expected zk://, zks:// (TLS), json:// or file://.`);
  const [, authScheme, auth = "", hosts = ""] = /^(?:(\w+):(.*)@)?(.*)$/s.exec(rest.slice(0, slash)) ?? [];
  // Never send the shell's passwords or tokens to another ensemble. Presenting the client certificate reveals no
  // secret.
  const { auth: _, sasl: __, tls = {}, ...publicOptions } = shell.connection.client;
  const identity = authScheme === undefined ? {} : identityOf(authScheme, auth);
  const zk = await connect(hosts, {
    ...publicOptions,
    ...(scheme === "zks" ? { tls } : {}),
    ...identity,
    // An expired session fails the command, which reports the error. The listener prevents a process warning.
    renewSession: false,
    onSessionEvent: () => undefined,
    signal: shell.signal,
  });
  const root = rest.slice(slash).replace(/(?<=.)\/$/, "") || "/";
  return { ...nodeLocation({ zk, hosts, root }, shell), name: `${scheme}://${hosts}${root}`, close: () => zk.close() };
}

/** Parses the credentials of zk://digest:user:password@host (as in zk-shell) or zk://sasl:user:password@host. */
function identityOf(scheme: string, auth: string): ClientOptions {
  const [user = "", ...password] = auth.split(":");
  return scheme === "sasl" ? { sasl: { user, password: password.join(":") } } : { auth: [{ scheme, auth }] };
}

function nodeLocation(
  { zk, hosts, root }: { zk: ZooKeeper; hosts: string; root: string },
  { signal, progress }: TaskContext,
): Location {
  const context = { signal, progress };
  return {
    name: root,
    read: async (recursive, files = {}) =>
      collectTree(zk, root, { ...context, recursive, lifetimes: await readLifetimes(files, { hosts, root }) }),
    async write(desired, options) {
      const changes = changesBetween(desired, await collectTree(zk, root, context), options);
      await applyChanges(zk, root, changes, { ...context, maxSequenceSteps: options.maxSequenceSteps });
      return changes;
    },
    close: async () => {},
  };
}

/** A file that contains the data of one node. */
function dataFile(file: string): Location {
  const read = async (): Promise<Map<string, LiveEntry>> => {
    const data = await readFileIfExists(file);
    return new Map(data === undefined ? [] : [["", { data, version: -1 }]]);
  };
  return {
    name: file,
    read,
    async write(desired, options) {
      const changes = changesBetween(desired, await read(), options);
      await writeFile(file, desired.get("")?.data ?? "", { mode: FileMode.file });
      return changes;
    },
    close: async () => {},
  };
}

/** The subtree at `root` in a JSON or YAML tree file; "" selects the entire file. Writes preserve the other entries. */
function treeFile(file: string, root: string): Location {
  const readAll = async (): Promise<Map<string, Entry>> => {
    const bytes = await readFileIfExists(file);
    return bytes === undefined ? new Map() : readEntries(bytes.toString(), file);
  };
  const selectSubtree = (all: ReadonlyMap<string, Entry>): Map<string, LiveEntry> => {
    const entries = [...all].filter(([path]) => isInside(path, root));
    return new Map(entries.map(([path, entry]) => [path.slice(root.length), { ...entry, version: -1 }]));
  };
  return {
    name: file,
    async read(recursive) {
      const entries = selectSubtree(await readAll());
      return recursive ? entries : new Map([...entries].filter(([path]) => path === ""));
    },
    async write(desired, options) {
      const all = await readAll();
      const changes = changesBetween(desired, selectSubtree(all), options);
      const kept = [...all].filter(([path]) => !options.prune || !isInside(path, root));
      const after = new Map([...kept, ...[...desired].map(([path, entry]) => [`${root}${path}`, entry] as const)]);
      const chunks: string[] = [];
      for await (const chunk of writeEntries(after, isYaml(file))) chunks.push(chunk);
      await writeFile(file, chunks.join(""), { mode: FileMode.file });
      return changes;
    },
    close: async () => {},
  };
}

/**
 * Reads a file. Returns undefined if the file does not exist.
 * @throws ShellUsageError if it cannot be read
 */
function readFileIfExists(file: string): Promise<Buffer | undefined> {
  return readFile(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw new ShellUsageError(error.message);
  });
}
