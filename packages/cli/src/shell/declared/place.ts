/**
 * Where a subtree is copied from or to: a node here, a node of another ensemble, or a file.
 *
 *   /app   zk://host:2181/app   file:///etc/hosts   backup.yaml   json://!tmp!backup.json/app   (the last as in zk-shell)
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
  /** For people. */
  readonly name: string;
  /** Empty when there is nothing. */
  read(recursive: boolean, files?: ServerFiles): Promise<Map<string, LiveEntry>>;
  /** Makes it what is wanted; returns what had to be changed. */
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
    throw new UsageError(`${word}: there is no ${scheme}://, only zk://, zks:// for TLS, json:// and file://.`);
  const [, authScheme, auth = "", hosts = ""] = /^(?:(\w+):(.*)@)?(.*)$/s.exec(rest.slice(0, slash)) ?? [];
  // Passwords and tokens are for the shell's own servers; a certificate gives nothing away.
  const { auth: _, sasl: __, tls = {}, ...open } = shell.connection.client;
  const identity = authScheme === undefined ? {} : identityOf(authScheme, auth);
  const zk = await connect(hosts, { ...open, ...(scheme === "zks" ? { tls } : {}), ...identity, signal: shell.signal });
  const top = rest.slice(slash).replace(/(?<=.)\/$/, "") || "/";
  return { ...nodePlace({ zk, hosts, top }, shell), name: `${scheme}://${hosts}${top}`, close: () => zk.close() };
}

/** Of zk://digest:user:password@host, as in zk-shell, and zk://sasl:user:password@host. */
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

/** A file that is one node's data. */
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

/** A file that holds a tree; `top` is where in it, "" for all. What is elsewhere in it stays. */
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

/** Undefined when there is no such file. @throws UsageError when it cannot be read */
function bytesOf(file: string): Promise<Buffer | undefined> {
  return readFile(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw new UsageError(error.message);
  });
}
