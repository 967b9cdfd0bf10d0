/** Builds and damages the files of a data directory on a MemoryDisk. */
import { Writer } from "@vivarium/core/jute";
import type { Zxid } from "@vivarium/core/protocol";
import { readWatermark } from "../index.ts";
import { writeLogHeader, writeRecord } from "../txn-log-format.ts";
import { type ServerRun, type StorageTestEnvironment, VERSION_DIR } from "./memory-storage.ts";
import { createEntry } from "./test-state.ts";

export const range = (first: Zxid, last: Zxid): Zxid[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);

export async function writeAll(env: StorageTestEnvironment, server: ServerRun, zxids: readonly Zxid[]): Promise<void> {
  for (const zxid of zxids) server.write(zxid);
  await env.settle(server.storage.flushAll());
}

/** Simulates a SNAP sync. */
export async function receiveSnapshot(env: StorageTestEnvironment, server: ServerRun, zxid: Zxid): Promise<void> {
  server.state.lastZxid = zxid;
  await env.settle(server.storage.replace(server.state.source()));
}

/** @param change returns the new content, or null to delete the file */
export function changeFile(
  env: StorageTestEnvironment,
  name: string,
  change: (content: Uint8Array) => Uint8Array | null,
): void {
  const path = `${VERSION_DIR}/${name}`;
  env.disk.setContent(path, change(env.disk.contents().get(path) ?? new Uint8Array(0)));
}

export const flipBit = (at: number) => (content: Uint8Array) => content.with(at, (content[at] as number) ^ 1);

export function logContent(entries: readonly (Zxid | Uint8Array)[]): Uint8Array {
  const writer = new Writer();
  writeLogHeader(writer);
  for (const entry of entries) writeRecord(writer, typeof entry === "number" ? createEntry(entry) : entry);
  return writer.copy();
}

export async function watermarkZxid(env: StorageTestEnvironment): Promise<Zxid | undefined> {
  const directories = { logs: VERSION_DIR, snapshots: VERSION_DIR };
  return (await env.settle(readWatermark(env.disk, directories))).watermark?.zxid;
}
