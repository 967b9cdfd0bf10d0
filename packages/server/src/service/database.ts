/**
 * What a server knows, in memory and on disk: the tree, and the log and snapshots it can be rebuilt from. @see ZKDatabase
 *
 *   open ─► load ─► (append … flushed, snapshot) ─► close
 */
import { crc32 as zlibCrc32 } from "node:zlib";
import { ProtocolError } from "@vivarium/core/jute";
import { type Txn, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { type Logger, LogThrottle } from "@vivarium/core/runtime";
import type { ServerConfig } from "../config/index.ts";
import type { ServerStats } from "../metrics/server-stats.ts";
import { type SnapshotFile, SnapshotParser, Storage } from "../storage/index.ts";
import {
  type Crc32,
  DataTree,
  type DataTreeOptions,
  crc32 as ownCrc32,
  ReplayMismatches,
  SnapshotLoader,
} from "../tree/index.ts";
import { DigestAlarm } from "./digest-alarm.ts";
import { storageConfig } from "./server-limits.ts";
import type { ServerPorts } from "./server-ports.ts";

export interface DatabaseOptions {
  config: ServerConfig;
  ports: ServerPorts;
  logger: Logger;
  stats: ServerStats;
  /** Everything appended up to this zxid is safe. */
  onFlushed(zxid: Zxid): void;
  /** Called now and then while the tree is busy with one transaction. */
  whileBusy?: () => void;
  /** Nothing more can be kept: the server must end. */
  onFatal(message: string, error: Error): void;
}

/**
 * The platform's checksum is several times faster than the tree's own, except where calling it costs more than the
 * work. It also forgets its seed when there is nothing to add.
 */
export const crc32: Crc32 = (bytes, start, end, seed) =>
  end - start < ZLIB_CRC_MIN_BYTES
    ? ownCrc32(bytes, start, end, seed)
    : zlibCrc32(end - start === bytes.length ? bytes : bytes.subarray(start, end), seed);
const ZLIB_CRC_MIN_BYTES = 256;
/** A tree that is not what it should be is told of this often. */
const DIFFERENCE_INTERVAL_MS = 60_000;

/** A discarded tree of this size is worth a garbage collection, which V8 would begin only after another 64 MiB. */
const COLLECTED_TREE_BYTES = 8 << 20;

export class Database {
  readonly storage: Storage;
  readonly digestAlarm: DigestAlarm;
  tree: DataTree;
  /** The last one that is safe on disk, by the clock on the wall. */
  lastSnapshot: { readonly zxid: Zxid; readonly wallMs: number } | null = null;
  readonly #options: DatabaseOptions;
  readonly #treeOptions: DataTreeOptions;
  /** The mismatches since the latest `load` began. */
  #mismatches = new ReplayMismatches();
  /** The empty tree that `discardTree` has left. */
  #placeholder: DataTree | null = null;

  /** Makes, locks and checks the directories. @throws StorageError, DirectoryLockedError */
  static async open(options: DatabaseOptions): Promise<Database> {
    const { config, ports, logger } = options;
    let database: Database | null = null;
    const storage = await Storage.open({
      ...ports,
      dataDir: config.dataDir,
      dataLogDir: config.dataLogDir,
      holder: `vivarium server, port ${config.clientPort}`,
      config: storageConfig(config),
      onFlushed: options.onFlushed,
      onFatal: (error) => options.onFatal("the transaction log cannot be written", error),
      onSynced: ({ tookMs, entries, waitedMs }) => {
        const { stats } = options;
        stats.fsync.add(tookMs);
        if (tookMs > config.fsyncWarningThresholdMs) stats.slowSyncs++;
        stats.batchSize.add(entries);
        stats.logWait.add(waitedMs);
        stats.logWaitAndSync.add(waitedMs + tookMs);
      },
      onSnapshotDue: () => database?.snapshot(),
      onWarning: (message) => logger.warn(message),
    });
    database = new Database(options, storage);
    return database;
  }

  private constructor(options: DatabaseOptions, storage: Storage) {
    const { config, ports, logger, stats } = options;
    this.#options = options;
    this.storage = storage;
    this.digestAlarm = new DigestAlarm({
      disk: ports.disk,
      directory: storage.directories.snapshots,
      logger,
      isEnabled: config.digestEnabled && config.digestOnMismatch === "compare",
      onFatal: options.onFatal,
    });
    // Each transaction after the first difference has one, too.
    const now = (): number => ports.clock.monotonicMs();
    const differences = new LogThrottle({ logger, now, burst: 1, intervalMs: DIFFERENCE_INTERVAL_MS });
    this.#treeOptions = {
      extendedTypes: config.extendedTypesEnabled,
      emulate353Ttl: config.emulate353TtlNodes,
      digest: config.digestEnabled,
      crc32,
      hashSeed: ports.random.int(2 ** 32),
      onApplied: ports.onApplied,
      whileBusy: options.whileBusy,
      peakSize: { bytes: 0 },
      onRoles: (roles, problem) => {
        if (problem === undefined)
          logger.info("roles say who may do what, beside the ACLs", { roles: roles?.size ?? 0 });
        else logger.error("nobody but the super user may do anything: the roles make no sense", { problem });
      },
      onDigestMismatch: (zxid, expected, actual) => {
        stats.digestMismatches++;
        this.#mismatches.add(zxid, expected, actual);
        const fields = { zxid: `0x${zxidHex(zxid)}`, expected: expected.toString(16), actual: actual.toString(16) };
        differences.error(
          "the tree differs from what the log says it should be; compare this server with others",
          fields,
        );
        this.digestAlarm.open("mismatch", zxid);
      },
    };
    this.tree = new DataTree(this.#treeOptions);
  }

  /** Whether the tree was discarded and not replaced, so that it must be loaded before it is used. */
  get isTreeDiscarded(): boolean {
    return this.tree === this.#placeholder;
  }

  /** Frees the tree before another one is built: a server with a full tree has no memory for two. */
  discardTree(): void {
    const { clock, memory } = this.#options.ports;
    const isLarge = this.tree.peakSizeBytes >= COLLECTED_TREE_BYTES;
    this.#placeholder = new DataTree(this.#treeOptions);
    this.tree = this.#placeholder;
    // Deferred, because the callers' stack frames may still refer to the old tree.
    if (isLarge) clock.defer(() => memory.collector?.collect());
  }

  /** A loader for a snapshot that comes from somewhere else, such as the leader. */
  loader(zxid: Zxid): SnapshotLoader {
    return new SnapshotLoader(this.#treeOptions, zxid);
  }

  /** The tree of a snapshot that somebody brings. @throws ProtocolError if it is none, or damaged */
  async read(chunks: AsyncIterable<Uint8Array>): Promise<DataTree> {
    const loader = this.loader(0);
    const parser = new SnapshotParser(loader);
    for await (const chunk of chunks) parser.push(chunk);
    parser.finish();
    if (parser.lastProcessedZxid === null) throw new ProtocolError("the snapshot does not say which zxid it has");
    return loader.finish(parser.lastProcessedZxid);
  }

  /** Rebuilds the tree from the files. @throws StorageError */
  async load(): Promise<{ needsSnapshot: boolean; lastProcessedZxid: Zxid }> {
    const { ports, logger, stats } = this.#options;
    const startMs = ports.clock.monotonicMs();
    let txnsMs = 0;
    this.discardTree();
    await this.digestAlarm.load();
    this.#mismatches = new ReplayMismatches();
    const recovered = await this.storage.recover({
      createEmpty: () => new DataTree(this.#treeOptions),
      createSink: (zxid) => this.loader(zxid),
      apply: (tree: DataTree, txn: Txn) => {
        if (txnsMs === 0) txnsMs = ports.clock.monotonicMs();
        tree.apply(txn);
      },
    });
    const tookMs = ports.clock.monotonicMs() - startMs;
    const txnsTookMs = txnsMs === 0 ? 0 : startMs + tookMs - txnsMs;
    stats.dbInit.add(tookMs);
    stats.startupSnapLoad.add(tookMs - txnsTookMs);
    stats.startupTxnsLoad.add(txnsTookMs);
    stats.startupTxns.add(recovered.replayed);
    const afterGap = this.#mismatches.gapBefore(recovered.state, recovered.unprovenBoundaries);
    if (afterGap !== undefined) this.digestAlarm.quarantine("gap", afterGap);
    await this.digestAlarm.saved();
    this.tree = recovered.state;
    this.lastSnapshot = recovered.snapshot;
    if (recovered.lastProcessedZxid > 0) {
      logger.info("recovered", {
        zxid: `0x${zxidHex(this.tree.lastProcessedZxid)}`,
        znodes: this.tree.nodes.size,
        snapshot: recovered.snapshot === null ? "none" : `0x${zxidHex(recovered.snapshot.zxid)}`,
        replayed: recovered.replayed,
        tookMs: Math.round(tookMs),
      });
    }
    return { needsSnapshot: recovered.needsSnapshot, lastProcessedZxid: recovered.lastProcessedZxid };
  }

  /** The last transaction that is both applied and on disk. A quorum can commit one before this server has flushed it. */
  get lastSafe(): Zxid {
    return Math.min(this.tree.lastProcessedZxid, this.storage.lastDurable);
  }

  /** Forgets everything after `zxid`, on disk and then in memory. @throws StorageError */
  async truncate(zxid: Zxid): Promise<void> {
    await this.storage.truncate(zxid);
    await this.load();
  }

  /** Makes the tree, which came from elsewhere, what the files say. @throws StorageError */
  async replaceFiles(): Promise<void> {
    await this.#timed(() => this.storage.replace(this.tree.snapshotSource()));
  }

  /** Everything appended is on disk, and no snapshot gets what the tree is given from now on. */
  async atRest(): Promise<void> {
    this.storage.abandonSnapshot();
    await this.storage.drained();
  }

  /** Writes a snapshot in the background. */
  snapshot(): void {
    this.takeSnapshot().catch((error: Error) => this.#options.onFatal("a snapshot cannot be written", error));
  }

  /** Writes a snapshot; done when it is safe on disk. Null: it was abandoned. @throws StorageError */
  takeSnapshot(): Promise<SnapshotFile | null> {
    return this.#timed(() => this.storage.takeSnapshot(this.tree.snapshotSource()));
  }

  async #timed(write: () => Promise<SnapshotFile | null>): Promise<SnapshotFile | null> {
    const { ports, logger, stats } = this.#options;
    const startMs = ports.clock.monotonicMs();
    const file = await write();
    const tookMs = ports.clock.monotonicMs() - startMs;
    if (file === null) {
      logger.info("snapshot abandoned", { tookMs: Math.round(tookMs) });
      return null;
    }
    stats.snapshots.add(tookMs);
    this.lastSnapshot = { zxid: file.zxid, wallMs: ports.clock.wallMs() };
    logger.info("snapshot written", { file: file.path, tookMs: Math.round(tookMs) });
    return file;
  }
}
