/**
 * One backup: a directory with a snapshot, the log after it, and a manifest that says what belongs to it. Unless they are
 * encrypted the files are a server's own, of Apache's format: without Vivarium they can be copied into a `version-2`.
 *
 * Files only grow: what is new is written and synced, and then the manifest says how long they are. What lies beyond is no part of
 * the backup, and the next run writes over it. So whoever reads one is not disturbed by who continues it.
 */
import { createHash, type Hash } from "node:crypto";
import { basename, join } from "node:path";
import type { Disk, DiskFile } from "@vivarium/core/runtime";
import { fileChunks, readSmallFile, writeFileAtomically } from "../storage/index.ts";
import { BackupError, DamageError } from "./backup-error.ts";
import type { BackupKey } from "./backup-key.ts";
import { type Manifest, manifestText, readManifest, type StoredFile } from "./manifest.ts";
import { FilePart, ReadOnlyDisk } from "./read-only-disk.ts";
import { SealedFile, sealed } from "./sealed-file.ts";

export const MANIFEST_FILE = "backup.json";

export interface BackupPlace {
  readonly disk: Disk;
  readonly path: string;
  /** What new files are encrypted with, and old ones opened; null: without it. */
  readonly key: BackupKey | null;
}

export class Backup extends ReadOnlyDisk {
  readonly path: string;
  readonly #place: BackupPlace;
  #manifest: Manifest;

  /** Null: there is no manifest, so no backup. @throws BackupError when it makes no sense, or was made with another key */
  static async read(place: BackupPlace): Promise<Backup | null> {
    const { disk, path, key } = place;
    const file = join(path, MANIFEST_FILE);
    const text = await readSmallFile(disk, file);
    if (text === null) return null;
    return new Backup(place, readManifest(text, file, key && ((content) => key.seal(content))));
  }

  constructor(place: BackupPlace, manifest: Manifest) {
    super();
    this.path = place.path;
    this.#place = place;
    this.#manifest = manifest;
  }

  /** The name of its directory in the folder. */
  get name(): string {
    return basename(this.path);
  }

  get manifest(): Manifest {
    return this.#manifest;
  }

  /** Says what it consists of from now on. */
  async commit(manifest: Manifest): Promise<void> {
    const { disk, path, key } = this.#place;
    const text = manifestText(manifest, key && ((content) => key.seal(content)));
    await writeFileAtomically(disk, join(path, MANIFEST_FILE), Buffer.from(text).toString("latin1"));
    this.#manifest = manifest;
  }

  /** The names of its files: what an interrupted run has left is not among them. */
  async readDirectory(): Promise<string[]> {
    return this.#files.map(({ name }) => name);
  }

  get #files(): readonly StoredFile[] {
    return [this.#manifest.snapshot, ...this.#manifest.logs];
  }

  /** One of its files, as it was before it was encrypted. @throws BackupError without the right key */
  async open(path: string): Promise<DiskFile> {
    const { disk, key } = this.#place;
    const { keyId } = this.#manifest;
    if (keyId !== null && key?.id !== keyId) throw wrongKey(this.path, key);
    // Or anybody could put a backup of his own in the place of one that is signed.
    if (keyId === null && key !== null)
      throw new BackupError(
        `${this.path} is not encrypted, so the key proves nothing of it`,
        "If you trust it, leave out --key-file.",
      );
    const name = path.slice(this.path.length + 1);
    const stored = this.#files.find((file) => file.name === name);
    const file = new FilePart(await disk.open(path, "read"), stored?.bytes);
    return keyId === null || key === null ? file : SealedFile.open(file, key, name);
  }

  /**
   * Writes a file, or goes on with one. What it adds is a part of the backup once the manifest says so.
   * @param before what there is of it
   * @throws DamageError when that is not what it was; BackupError when there is no room
   */
  async store(name: string, chunks: AsyncIterable<Uint8Array>, before: StoredFile | null = null): Promise<StoredFile> {
    const { disk, path } = this.#place;
    try {
      const file = await disk.open(join(path, name), before === null ? "create" : "update");
      try {
        const hash = createHash("sha256");
        let bytes = before?.bytes ?? 0;
        if (before !== null) {
          await this.#prove(file, before, hash);
          // An interrupted run may have left more.
          await file.truncate(bytes);
        }
        for await (const chunk of await this.#sealed(chunks, name, before && file)) {
          hash.update(chunk);
          await file.write(chunk, bytes);
          bytes += chunk.length;
        }
        await file.datasync();
        if (before === null) await disk.syncDirectory(path);
        return { name, bytes, sha256: hash.digest("hex") };
      } finally {
        await file.close();
      }
    } catch (error) {
      if (before === null) await this.discard(name).catch(() => {});
      throw writeFailure(error);
    }
  }

  async #sealed(chunks: AsyncIterable<Uint8Array>, name: string, file: DiskFile | null) {
    const { key } = this.#place;
    return key === null
      ? chunks
      : sealed(chunks, { key, name, before: file && (await SealedFile.open(file, key, name)) });
  }

  /** Deletes a file that is not to be a part of the backup. */
  discard(name: string): Promise<void> {
    return this.#place.disk.unlink(join(this.path, name));
  }

  /** @throws DamageError unless a file is what was written. Needs no key. */
  async check(stored: StoredFile): Promise<void> {
    const path = join(this.path, stored.name);
    if ((await this.#place.disk.stat(path)) === null) throw new DamageError(`${path} is missing`);
    const file = await this.#place.disk.open(path, "read");
    try {
      await this.#prove(file, stored, createHash("sha256"));
    } finally {
      await file.close();
    }
  }

  /** @param hash gets what there is */
  async #prove(file: DiskFile, { bytes, sha256 }: StoredFile, hash: Hash): Promise<void> {
    const found = await file.size();
    if (found < bytes)
      throw new DamageError(`${file.path} is damaged: it has ${found} bytes, and should have ${bytes}`);
    for await (const chunk of fileChunks(new FilePart(file, bytes))) hash.update(chunk);
    if (hash.copy().digest("hex") !== sha256) throw new DamageError(`${file.path} is damaged: its SHA-256 is another`);
  }
}

/** Only those of this folder: what is read from elsewhere has errors of its own. */
function writeFailure(error: unknown): Error {
  const { code, message } = error as NodeJS.ErrnoException;
  const isFull = code === "ENOSPC" || code === "EDQUOT" || code === "EFBIG";
  if (!isFull) return error as Error;
  return new BackupError(
    `There is no room for the backup: ${message}`,
    "Make some, or keep fewer backups (--keep). The ones that were there are as good as before.",
    error,
  );
}

function wrongKey(path: string, key: BackupKey | null): BackupError {
  return key === null
    ? new BackupError(`${path} is encrypted`, "Name the key file: --key-file FILE.")
    : new BackupError(`${path} was encrypted with another key`, "Name the file with the key that it was made with.");
}
