import { Reader, Writer } from "@vivarium/core/jute";
import { digestFromBigInt, OpCode, readTxn, type Txn, writeTxn, type Zxid } from "@vivarium/core/protocol";
import { type Disk, MemoryDisk, NodeClock, SeededRandom } from "@vivarium/core/runtime";
import { Storage } from "../../storage/index.ts";
import { DataTree } from "../../tree/index.ts";

export const clock = new NodeClock();
export const START_MS = Date.UTC(2026, 0, 1);

export function newDisk(): MemoryDisk {
  return new MemoryDisk({ clock, random: new SeededRandom(7) });
}

function openStorage(disk: Disk, dataDir: string): Promise<Storage> {
  return Storage.open({
    disk,
    clock,
    random: new SeededRandom(1),
    dataDir,
    holder: "a small server",
    config: { preAllocSizeKb: 4, snapCount: 1_000_000 },
    onFlushed: () => {},
    onSnapshotDue: () => {},
    onWarning: () => {},
    onFatal(error) {
      throw error;
    },
  });
}

/** A minimal server for tests, with storage but no network. It creates nodes and logs them to an in-memory disk. */
export class SmallServer {
  readonly tree: DataTree;
  readonly storage: Storage;
  /** The tree's digest after each transaction. */
  readonly digests = new Map<Zxid, bigint>();
  /** The transactions that are logged with a wrong digest, as Apache ZooKeeper sometimes does. */
  readonly wrongDigests = new Set<Zxid>();
  zxid: Zxid = 0x100000000;
  /** The current time. Each transaction advances it by one second. */
  nowMs = START_MS;

  static async start(disk: Disk, dataDir = "/data"): Promise<SmallServer> {
    const server = new SmallServer(await openStorage(disk, dataDir));
    await server.storage.takeSnapshot(server.tree.snapshotSource());
    return server;
  }

  /** Starts a server from a restored tree. */
  static async resume(disk: Disk, dataDir: string, tree: DataTree, nowMs: number): Promise<SmallServer> {
    const server = new SmallServer(await openStorage(disk, dataDir), tree);
    server.zxid = tree.lastProcessedZxid;
    server.nowMs = nowMs;
    return server;
  }

  constructor(storage: Storage, tree = new DataTree({ extendedTypes: true, emulate353Ttl: false, digest: true })) {
    this.storage = storage;
    this.tree = tree;
  }

  /** Creates `count` nodes, one second apart. */
  async create(count: number): Promise<void> {
    for (let i = 0; i < count; i++) this.#create();
    await this.storage.flushAll();
  }

  #create(): void {
    const zxid = ++this.zxid;
    this.nowMs += 1000;
    const data = new Uint8Array(1 + (zxid % 50)).fill(zxid % 251);
    const txn: Txn = {
      header: { clientId: 5n, cxid: 1, zxid, time: this.nowMs, type: OpCode.create },
      body: { type: OpCode.create, path: `/n${zxid}`, data, acl: [], ephemeral: false, parentCVersion: zxid % 1000 },
      digest: null,
    };
    const entry = (digest: Txn["digest"]) => {
      const writer = new Writer();
      writeTxn(writer, { ...txn, digest });
      return writer.copy();
    };
    this.tree.apply(readTxn(new Reader(entry(null))));
    this.digests.set(zxid, this.tree.digest());
    this.storage.append(entry(digestFromBigInt(this.wrongDigests.has(zxid) ? 1n : this.tree.digest())), zxid);
  }
}
