/**
 * A remote server, read through its admin port. Vivarium serves its files in ranges (the `files` admin command). Apache
 * serves only a snapshot, so each backup of an Apache server is a full backup without a log.
 */
import { createWriteStream } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { ReadableStream } from "node:stream/web";
import { setTimeout as delay } from "node:timers/promises";
import { zxidCounter, zxidHex } from "@vivarium/core/protocol";
import { type Disk, type DiskFile, FileMode, NodeDisk, renameWithRetry } from "@vivarium/core/runtime";
import { Compression, readSnapshot, type SnapshotFile } from "../storage/index.ts";
import { SnapshotLoader } from "../tree/index.ts";
import type { AdminClient } from "./admin-client.ts";
import { BackupError } from "./backup-error.ts";
import { type Origin, originOf } from "./origin.ts";
import { ReadOnlyDisk, ReadOnlyFile } from "./read-only-disk.ts";
import { surveySnapshot } from "./survey-snapshot.ts";

export interface LiveOrigin extends Origin {
  /** True if the origin provides no log, so incremental backups are impossible. */
  readonly isSnapshotOnly: boolean;
  /** A warning to show to the operator. */
  readonly notice: string | null;
  close(): Promise<void>;
}

/** How often, and at what interval, a server is asked whether its disk has caught up with its tree. */
const DURABILITY_CHECKS = 50;
const DURABILITY_CHECK_INTERVAL_MS = 100;

/** Connects to a remote server. @throws BackupError */
export async function liveOrigin(server: AdminClient): Promise<LiveOrigin> {
  const listing = await server.list();
  if (listing === null) return downloadSnapshot(server);
  let latest = 0;
  const status = async () => {
    const current = await server.status();
    latest = current?.latest ?? 0;
    return current;
  };
  // A member can apply a committed transaction before its own log has it. Wait for the log, so that the backup is up to date.
  const through = async () => {
    for (let check = 1; ; check++) {
      const lastZxid = (await server.list())?.lastZxid ?? 0;
      if (lastZxid >= latest || zxidCounter(latest) === 0 || check === DURABILITY_CHECKS) return lastZxid;
      await delay(DURABILITY_CHECK_INTERVAL_MS);
    }
  };
  const disk = new RemoteDisk(server);
  const location = { name: server.url, disk, snapshots: server.url, logs: server.url };
  return {
    ...location,
    through,
    status,
    isSnapshotOnly: false,
    notice: null,
    close: async () => {},
  };
}

/** The files of a remote server. Its snapshot and log directories appear as a single directory. */
class RemoteDisk extends ReadOnlyDisk {
  readonly #server: AdminClient;

  constructor(server: AdminClient) {
    super();
    this.#server = server;
  }

  async readDirectory(): Promise<string[]> {
    return (await this.#server.list())?.files ?? [];
  }

  async open(path: string): Promise<DiskFile> {
    const name = path.slice(Math.max(path.lastIndexOf("/"), path.lastIndexOf("\\")) + 1);
    if (/^(log|snapshot)\./.test(name)) return new RemoteFile(this.#server, path, name);
    // Fetched in one request, because the server replaces these files while it runs.
    const bytes = await this.#server.smallFile(name);
    if (bytes === null) throw Object.assign(new Error(`${this.#server.url} has no ${name}`), { code: "ENOENT" });
    return new FetchedFile(path, bytes);
  }
}

class FetchedFile extends ReadOnlyFile {
  readonly path: string;
  readonly #bytes: Uint8Array;

  constructor(path: string, bytes: Uint8Array) {
    super();
    this.path = path;
    this.#bytes = bytes;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    const part = this.#bytes.subarray(position, position + target.length);
    target.set(part);
    return part.length;
  }

  async size(): Promise<number> {
    return this.#bytes.length;
  }

  async close(): Promise<void> {}
}

class RemoteFile extends ReadOnlyFile {
  readonly path: string;
  readonly #server: AdminClient;
  readonly #name: string;
  #size = -1;

  constructor(server: AdminClient, path: string, name: string) {
    super();
    this.path = path;
    this.#server = server;
    this.#name = name;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    let filled = 0;
    while (filled < target.length) {
      const chunk = await this.#fetchRange(position + filled, target.length - filled);
      if (chunk.length === 0) break;
      target.set(chunk, filled);
      filled += chunk.length;
    }
    return filled;
  }

  async #fetchRange(from: number, bytes: number): Promise<Uint8Array> {
    const response = await this.#server.request(`files?name=${this.#name}&from=${from}&bytes=${bytes}`);
    this.#size = Number(response.headers.get("file_size"));
    return new Uint8Array(await response.arrayBuffer().catch(this.#server.throwInterrupted));
  }

  async size(): Promise<number> {
    if (this.#size === -1) await this.#fetchRange(0, 0);
    return this.#size;
  }

  async close(): Promise<void> {}
}

/** Downloads a new snapshot to a temporary directory, and names it after the last transaction that it may contain. */
async function downloadSnapshot(server: AdminClient): Promise<LiveOrigin> {
  const directory = await mkdtemp(join(tmpdir(), "vivarium-backup-"));
  const close = () => rm(directory, { recursive: true, force: true });
  try {
    const requestedMs = Date.now();
    const response = await server.request("snapshot?streaming=true");
    if (!response.headers.has("last_zxid"))
      throw new BackupError(
        `${server.url} did not return a snapshot`,
        "Specify the admin server of a running ZooKeeper 3.9 or later, or its data directory.",
      );
    const zxid = Number(response.headers.get("last_zxid"));
    const path = join(directory, "taken");
    await pipeline(
      Readable.fromWeb(response.body as ReadableStream),
      createWriteStream(path, { mode: FileMode.secretFile }),
    ).catch(server.throwInterrupted);
    const origin = originOf(new NodeDisk(), { dataDir: directory });
    const file = { path, zxid, compression: Compression.none };
    const { wholeFrom } = await surveySnapshot(origin.disk, file);
    const last = wholeFrom ?? zxid;
    // A fuzzy snapshot matches its digest only with the log, which Apache does not serve. So it is accepted as it is.
    const fuzzyTree = last === zxid ? undefined : { zxid: last, treeDigest: await contentDigest(origin.disk, file) };
    await renameWithRetry(path, join(directory, `snapshot.${zxidHex(last)}`));
    const notice =
      last === zxid
        ? null
        : `Clients wrote while this snapshot was taken, so transactions 0x${zxidHex(zxid + 1)} to 0x${zxidHex(last)} may be only partly included. Back up the data directory for an exact copy.`;
    const location = { name: server.url, snapshots: directory, logs: directory };
    // A follower can lag behind its leader; the other roles have every acknowledged write.
    const role = await server.json<{ server_stats?: { server_state?: string } }>("server_stats");
    const isAuthoritative = ["leader", "standalone"].includes(role?.server_stats?.server_state ?? "");
    const status = async () => ({ committed: last, latest: isAuthoritative ? last : null, requestedMs });
    return { ...origin, ...location, status, accepted: () => fuzzyTree, isSnapshotOnly: true, notice, close };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Computes the digest of the nodes in a snapshot. */
async function contentDigest(disk: Disk, file: SnapshotFile): Promise<bigint> {
  const loader = new SnapshotLoader({ extendedTypes: true, emulate353Ttl: false, digest: true }, file.zxid);
  await readSnapshot(disk, file, loader);
  return loader.finish().digest();
}
