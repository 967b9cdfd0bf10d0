/**
 * The source or destination of a copy: a node of this ensemble (`/app`), a node of another ensemble
 * (`zk://host:2181/app`), a file with one node's data (`file:///etc/hosts`), or a tree file (`backup.yaml`, or
 * `json://!tmp!backup.json/app` in zk-shell's syntax).
 */

import { readFile, writeFile } from "node:fs/promises";
import { type ClientOptions, connect, type ZooKeeper } from "@vivarium/client";
import { FileMode } from "@vivarium/core/runtime";
import type { Shell } from "../commands/command.ts";
import { isInside, type Work } from "../commands/walk.ts";
import { UsageError } from "../language/usage-error.ts";
import { type Change, carryOut, changesBetween } from "./changes.ts";
import { readLifetimes, type ServerFiles } from "./lifetimes.ts";
import { collectTree, type Entry, type LiveEntry } from "./live-tree.ts";
import { isYaml, readEntries, writeEntries } from "./tree-file.ts";

export interface Place {
  /** The name to show in messages. */
  readonly name: string;
  /** Reads the entries. The map is empty if the location does not exist. */
  read(recursive: boolean, files?: ServerFiles): Promise<Map<string, LiveEntry>>;
  /** Updates the location to match `desired`, and returns the changes that were made. */
  write(
    wanted: ReadonlyMap<string, Entry>,
    options: { prune: boolean; maxSequenceSteps?: number | undefined },
  ): Promise<Change[]>;
  close(): Promise<void>;
}

export async function openPlace(word: string, shell: Shell): Promise<Place> {
  const [, scheme, rest = ""] = /^(\w+):\/\/(.*)$/s.exec(word) ?? [];
  if (scheme === undefined) {
    return /\.(json|ya?ml)$/.test(word) && !word.startsWith("/")
      ? treeFile(word, "")
      : nodePlace({ zk: shell.zk, hosts: shell.connection.hosts, top: shell.resolve(word) }, shell);
  }
  const slash = rest.indexOf("/") === -1 ? rest.length : rest.indexOf("/");
  if (scheme === "file") return dataFile(rest);
  if (scheme === "json")
    return treeFile(rest.slice(0, slash).replaceAll("!", "/"), rest.slice(slash).replace(/\/$/, ""));
  if (scheme !== "zk" && scheme !== "zks")
    throw new UsageError(`Unsupported scheme in ${word}: expected zk://, zks:// (TLS), json:// or file://.`);
  const [, authScheme, auth = "", hosts = ""] = /^(?:(\w+):(.*)@)?(.*)$/s.exec(rest.slice(0, slash)) ?? [];
  // Never send the shell's passwords or tokens to another ensemble. Presenting the client certificate reveals no
  // secret.
  const { auth: _, sasl: __, tls = {}, ...open } = shell.connection.client;
  const identity = authScheme === undefined ? {} : identityOf(authScheme, auth);
  const zk = await connect(hosts, { ...open, ...(scheme === "zks" ? { tls } : {}), ...identity, signal: shell.signal });
  const top = rest.slice(slash).replace(/(?<=.)\/$/, "") || "/";
  return { ...nodePlace({ zk, hosts, top }, shell), name: `${scheme}://${hosts}${top}`, close: () => zk.close() };
}

/** Parses the credentials of zk://digest:user:password@host (as in zk-shell) or zk://sasl:user:password@host. */
function identityOf(scheme: string, auth: string): ClientOptions {
  const [user = "", ...password] = auth.split(":");
  return scheme === "sasl" ? { sasl: { user, password: password.join(":") } } : { auth: [{ scheme, auth }] };
}

function nodePlace(
  { zk, hosts, top }: { zk: ZooKeeper; hosts: string; top: string },
  { signal, progress }: Work,
): Place {
  const work = { signal, progress };
  return {
    name: top,
    read: async (recursive, files = {}) =>
      collectTree(zk, top, { ...work, recursive, lifetimes: await readLifetimes(files, { hosts, top }) }),
    async write(wanted, options) {
      const changes = changesBetween(wanted, await collectTree(zk, top, work), options);
      await carryOut(zk, top, changes, { ...work, maxSequenceSteps: options.maxSequenceSteps });
      return changes;
    },
    close: async () => {},
  };
}

/** A file that contains the data of one node. */
function dataFile(file: string): Place {
  const read = async (): Promise<Map<string, LiveEntry>> => {
    const data = await bytesOf(file);
    return new Map(data === undefined ? [] : [["", { data, version: -1 }]]);
  };
  return {
    name: file,
    read,
    async write(wanted, options) {
      const changes = changesBetween(wanted, await read(), options);
      await writeFile(file, wanted.get("")?.data ?? "", { mode: FileMode.file });
      return changes;
    },
    close: async () => {},
  };
}

/** The subtree at `root` in a JSON or YAML tree file; "" selects the entire file. Writes preserve the other entries. */
function treeFile(file: string, top: string): Place {
  const readAll = async (): Promise<Map<string, Entry>> => {
    const bytes = await bytesOf(file);
    return bytes === undefined ? new Map() : readEntries(bytes.toString(), file);
  };
  const belowTop = (all: ReadonlyMap<string, Entry>): Map<string, LiveEntry> => {
    const found = [...all].filter(([path]) => isInside(path, top));
    return new Map(found.map(([path, entry]) => [path.slice(top.length), { ...entry, version: -1 }]));
  };
  return {
    name: file,
    async read(recursive) {
      const found = belowTop(await readAll());
      return recursive ? found : new Map([...found].filter(([path]) => path === ""));
    },
    async write(wanted, options) {
      const all = await readAll();
      const changes = changesBetween(wanted, belowTop(all), options);
      const kept = [...all].filter(([path]) => !options.prune || !isInside(path, top));
      const after = new Map([...kept, ...[...wanted].map(([path, entry]) => [`${top}${path}`, entry] as const)]);
      const pieces: string[] = [];
      for await (const piece of writeEntries(after, isYaml(file))) pieces.push(piece);
      await writeFile(file, pieces.join(""), { mode: FileMode.file });
      return changes;
    },
    close: async () => {},
  };
}

/**
 * Returns undefined if the file does not exist.
 *
 * @throws UsageError if it cannot be read
 */
function bytesOf(file: string): Promise<Buffer | undefined> {
  return readFile(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw new UsageError(error.message);
  });
}
