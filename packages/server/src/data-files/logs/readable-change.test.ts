import assert from "node:assert/strict";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { Reader, Writer } from "@vivarium/core/jute";
import { type ACL, OPEN_ACL_UNSAFE, OpCode, Perms, readTxn, type TxnBody, writeTxn } from "@vivarium/core/protocol";
import { NodeClock, NodeDisk, SeededRandom } from "@vivarium/core/runtime";
import { createTempDirectory } from "@vivarium/test-support";
import { Storage } from "../../storage/index.ts";
import { DataTree, SnapshotLoader } from "../../tree/index.ts";
import { historyOf } from "./node-history.ts";
import { type HistoryReader, readableChange } from "./readable-change.ts";

const TREE = { extendedTypes: false, emulate353Ttl: false, digest: false };
const OPEN = [...OPEN_ACL_UNSAFE];
const CLOSED: ACL[] = [{ perms: Perms.ALL, id: { scheme: "digest", id: "anna:hash" } }];
const anonymous: HistoryReader = { isExemptFromRoles: false, hasPermission: (acl) => acl[0]?.id.scheme === "world" };
const superuser: HistoryReader = { isExemptFromRoles: true, hasPermission: () => true };

const path = "/a";
const data = new Uint8Array(1);
const create = (acl: ACL[]): TxnBody => ({ type: OpCode.create, path, data, acl, ephemeral: false, parentCVersion: 1 });
const setAcl = (acl: ACL[]): TxnBody => ({ type: OpCode.setACL, path, acl, version: 1 });
const setData: TxnBody = { type: OpCode.setData, path, data, version: 1 };

interface Case {
  readonly title: string;
  /** The transactions to log, each in a separate file. Their zxids start at 1. */
  readonly txns: readonly TxnBody[];
  /** The only snapshot is taken after this zxid. */
  readonly snapshotAt: number;
  readonly lostLogs: readonly number[];
  readonly readable: readonly number[];
}

const cases: readonly Case[] = [
  {
    title: "an open ACL from the snapshot",
    txns: [create(OPEN), setData],
    snapshotAt: 1,
    lostLogs: [1],
    readable: [2],
  },
  {
    title: "a closed ACL from the snapshot",
    txns: [create(CLOSED), setData],
    snapshotAt: 1,
    lostLogs: [1],
    readable: [],
  },
  {
    title: "the snapshot's ACL is newer than a change",
    txns: [create(CLOSED), setData, setAcl(OPEN), setData],
    snapshotAt: 3,
    lostLogs: [1],
    readable: [3, 4],
  },
  {
    title: "a changed ACL applies to the transactions after the snapshot",
    txns: [create(CLOSED), setAcl(OPEN), setData],
    snapshotAt: 2,
    lostLogs: [1, 2],
    readable: [3],
  },
  {
    title: "the snapshot has a later node of the same name",
    txns: [create(CLOSED), setData, { type: OpCode.delete, path }, create(OPEN)],
    snapshotAt: 4,
    lostLogs: [1],
    readable: [4],
  },
  {
    title: "a log is missing after the snapshot",
    txns: [create(OPEN), setAcl(CLOSED), setData],
    snapshotAt: 1,
    lostLogs: [1, 2],
    readable: [],
  },
  {
    title: "a log is missing between two others",
    txns: [create(OPEN), setAcl(CLOSED), setData],
    snapshotAt: 1,
    lostLogs: [2],
    readable: [1],
  },
];

/** Starts a server's storage, logs one transaction, and stops. */
async function append(dataDir: string, zxid: number, body: TxnBody, takesSnapshot: boolean): Promise<void> {
  const ignore = () => {};
  const storage = await Storage.open({
    dataDir,
    disk: new NodeDisk(),
    clock: new NodeClock(),
    random: new SeededRandom(1),
    holder: "a test",
    config: { preAllocSizeKb: 0 },
    onFlushed: ignore,
    onFatal: assert.ifError,
    onSnapshotDue: ignore,
    onWarning: ignore,
  });
  const { state: tree } = await storage.recover<DataTree>({
    createEmpty: () => new DataTree(TREE),
    createSink: (at) => new SnapshotLoader(TREE, at),
    apply: (state, txn) => void state.apply(txn),
  });
  const writer = new Writer();
  writeTxn(writer, { header: { clientId: 1n, cxid: zxid, zxid, time: 1, type: body.type }, body, digest: null });
  const entry = writer.copy();
  if (zxid === 1) await storage.takeSnapshot(tree.snapshotSource());
  tree.apply(readTxn(new Reader(entry)));
  storage.append(entry, zxid);
  if (takesSnapshot) await storage.takeSnapshot(tree.snapshotSource());
  await storage.close();
}

for (const { title, txns, snapshotAt, lostLogs, readable } of cases) {
  test(`history is shown only where the ACL is known and allows it: ${title}`, async () => {
    const dataDir = createTempDirectory();
    for (const [at, body] of txns.entries()) await append(dataDir, at + 1, body, at + 1 === snapshotAt);
    const folder = join(dataDir, "version-2");
    const lost = ["snapshot.0", ...lostLogs.map((zxid) => `log.${zxid}`)];
    for (const name of await readdir(folder)) if (lost.includes(name)) await rm(join(folder, name));
    const zxidsFor = async (reader: HistoryReader) => {
      const zxids: number[] = [];
      for await (const changes of historyOf({ disk: new NodeDisk(), snapshots: folder, logs: folder }, path)) {
        zxids.push(...changes.flatMap((change) => readableChange(change, reader)?.header.zxid ?? []));
      }
      return zxids;
    };
    assert.deepEqual(await zxidsFor(anonymous), readable);
    assert.equal((await zxidsFor(superuser)).length, txns.length - lostLogs.length);
  });
}
