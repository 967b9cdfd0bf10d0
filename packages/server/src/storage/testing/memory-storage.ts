/**
 * Test harness that runs Storage on a MemoryDisk, records its callbacks, and can simulate a power failure at any time.
 */
import { dirname } from "node:path";
import { Reader } from "@vivarium/core/jute";
import { readTxn, type Zxid } from "@vivarium/core/protocol";
import { KillableClock, MemoryDisk, SeededRandom, VirtualClock } from "@vivarium/core/runtime";
import { type Recovered, Storage, type StorageConfig } from "../index.ts";
import { createEntry, type TestState, testStateBuilder } from "./test-state.ts";

export interface StorageTestEnvironment {
  clock: VirtualClock;
  disk: MemoryDisk;
  random: SeededRandom;
  /** The currently running server, if any. */
  server: ServerRun | null;
  settle<T>(promise: Promise<T>): Promise<T>;
}

export function createTestEnvironment(seed = 1): StorageTestEnvironment {
  const clock = new VirtualClock();
  const random = new SeededRandom(seed);
  const disk = new MemoryDisk({ clock, random: random.fork("disk") });
  return { clock, disk, random, server: null, settle: (promise) => clock.runUntil(promise) };
}

export interface ServerRun {
  storage: Storage;
  recovered: Recovered<TestState>;
  state: TestState;
  flushed: Zxid[];
  errors: Error[];
  warnings: string[];
  readonly clock: KillableClock;
  /** Appends and applies createEntry(zxid). */
  write(zxid: Zxid, dataBytes?: number): void;
}

export const DATA_DIR = "/data";
export const VERSION_DIR = "/data/version-2";

/**
 * Starts a new server run: stops the previous run's timers, opens the storage and recovers. Takes snapshots when they
 * are due.
 */
export async function startServer(
  env: StorageTestEnvironment,
  config: Partial<StorageConfig> = {},
): Promise<ServerRun> {
  env.server?.clock.kill();
  const clock = new KillableClock(env.clock);
  const flushed: Zxid[] = [];
  const errors: Error[] = [];
  const warnings: string[] = [];
  const storage = await env.settle(
    Storage.open({
      disk: env.disk,
      clock,
      random: env.random,
      dataDir: DATA_DIR,
      holder: "the test's server",
      config: { preAllocSizeKb: 4, trustEmptySnapshot: true, ...config },
      onFlushed: (zxid) => flushed.push(zxid),
      onFatal: (error) => errors.push(error),
      onSnapshotDue: () => void storage.takeSnapshot(server.state.source()).catch((error) => errors.push(error)),
      onWarning: (message) => warnings.push(message),
    }),
  );
  const recovered = await env.settle(storage.recover(testStateBuilder));
  const { state } = recovered;
  const server: ServerRun = {
    storage,
    recovered,
    state,
    flushed,
    errors,
    warnings,
    clock,
    write(zxid, dataBytes) {
      const entry = createEntry(zxid, dataBytes);
      storage.append(entry, zxid);
      state.apply(readTxn(new Reader(entry)));
    },
  };
  env.server = server;
  return server;
}

export async function contentOf(disk: MemoryDisk, path: string): Promise<Uint8Array> {
  const file = await disk.open(path, "read");
  const bytes = new Uint8Array(await file.size());
  await file.read(bytes, 0);
  return bytes;
}

export async function putContent(disk: MemoryDisk, path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.open(path, "create");
  await file.write(bytes, 0);
  await file.datasync();
  await disk.syncDirectory(dirname(path));
}
