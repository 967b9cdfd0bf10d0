/**
 * Recovers a member from a copy of its files, without peers, and compares the result with the committed history. A
 * running server can hide damaged files: it serves from memory, and after a restart the leader sends it any missing
 * transactions.
 */
import { basename } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { readTxn, type Zxid, zxidHex } from "@vivarium/core/protocol";
import { createLogger, SeededRandom } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { unlimitedMemory } from "@vivarium/server/internal/memory";
import { ServerStats } from "@vivarium/server/internal/metrics";
import { createEnvironment, Database } from "@vivarium/server/internal/service";
import {
  DamagedDataError,
  DataDirectories,
  listLogs,
  readWatermark,
  scanLogFile,
} from "@vivarium/server/internal/storage";
import type { DataTree } from "@vivarium/server/internal/tree";
import { RESTRICTION_PATH } from "../ensemble/server-node.ts";
import { type Files, offlineClock, offlineDisk } from "../environment/offline-disk.ts";
import type { Rng } from "../environment/rng.ts";
import { drawDamage, isBeyondWatermark } from "../faults/damage.ts";
import { checkTree } from "./check-tree.ts";
import type { CommittedHistory } from "./committed-history.ts";
import { committedFrom, isSameTxn } from "./committed-txn.ts";
import { isDigestError } from "./server-errors.ts";
import { violation } from "./violation.ts";

export interface MemberFiles {
  readonly name: string;
  readonly config: ServerConfig;
  readonly files: Files;
  /** True if a storage fault was injected during the run. The member may not have noticed the damage yet. */
  readonly isDamaged: boolean;
  /** True if a log may have a wrong digest for a correct transaction. Recovery then logs an error about it. */
  readonly hasWrongDigests: boolean;
  /** The logs whose last record a fault has corrupted. Recovery does not read one that a snapshot covers, so it stays corrupt. */
  readonly corruptedLogs?: ReadonlySet<string>;
}

interface Recovered {
  readonly tree: DataTree;
  readonly isRestricted: boolean;
}

const RULE = "a member recovers from its files alone";

/** Checks the files of a member that is down and has logged every committed transaction. */
export async function checkFiles(member: MemberFiles, committedHistory: CommittedHistory): Promise<void> {
  const { name } = member;
  try {
    checkRecovered(name, (await recoverFromFiles(member)).tree, committedHistory);
    if (!member.isDamaged) await checkLogs(member, committedHistory);
  } catch (error) {
    if (member.isDamaged && error instanceof DamagedDataError) return;
    committedHistory.report(violation(RULE, `${name}: ${(error as Error).message}`, name));
  }
}

/**
 * Damages one file in a copy of a member's files. Recovery must then either fail with `DamagedDataError` or produce the
 * complete history.
 *
 * The exception is damage to log records beyond the watermark (the zxid up to which the server has recorded that its
 * log is durable). Such records exist only after an unclean stop. The recovered history may then end early, but not
 * before the watermark. If a flipped bit has shortened it, a member must restrict its vote.
 *
 * @param rng Chooses the file and the damage.
 */
export async function checkDamagedFiles(
  member: MemberFiles,
  committedHistory: CommittedHistory,
  rng: Rng,
): Promise<void> {
  const damage = drawDamage(rng, member.files);
  if (damage === null || member.isDamaged) return;
  const name = `${member.name} with ${damage.description}`;
  const files = new Map(member.files);
  if (damage.content === null) files.delete(damage.path);
  else files.set(damage.path, damage.content);
  try {
    const { tree, isRestricted } = await recoverFromFiles({ ...member, files });
    const { watermark } = await readWatermark(offlineDisk(member.files), new DataDirectories(member.config));
    const mustNotice = damage.isBitFlip === true && member.config.isDistributed;
    const mayBeShort =
      watermark?.isClean !== true && (isRestricted || !mustNotice) && (await isBeyondWatermark(damage, member.files));
    if (mayBeShort) checkReaches(name, tree, committedHistory.last(watermark?.zxid ?? 0), committedHistory);
    else checkRecovered(name, tree, committedHistory);
  } catch (error) {
    if (error instanceof DamagedDataError) return;
    committedHistory.report(
      violation("damage is refused or repaired", `${name}: ${(error as Error).message}`, member.name),
    );
  }
}

/**
 * Runs the server's recovery code on a copy of the files.
 *
 * @throws Error if recovery fails or logs an error.
 */
async function recoverFromFiles({ config, files, hasWrongDigests }: MemberFiles): Promise<Recovered> {
  const errors: string[] = [];
  const disk = offlineDisk(files);
  const database = await Database.open({
    config,
    environment: createEnvironment({
      disk,
      clock: offlineClock,
      random: new SeededRandom(0),
      memory: unlimitedMemory,
    }),
    logger: createLogger({
      now: () => 0,
      write: (record) => {
        if (record.level === "error" && !(hasWrongDigests && isDigestError(record))) errors.push(record.message);
      },
    }),
    stats: UNREAD_STATS,
    onFlushed: () => {},
    onFatal: (message) => void errors.push(message),
  });
  const { lastProcessedZxid } = await database.load();
  if (config.isDistributed) await database.storage.epochs.load(lastProcessedZxid);
  if (errors.length > 0) throw new Error(errors[0]);
  return { tree: database.tree, isRestricted: disk.contents().has(RESTRICTION_PATH) };
}

const UNREAD_STATS = new ServerStats();

/** Checks that a recovered tree contains the entire committed history. */
function checkRecovered(name: string, tree: DataTree, committedHistory: CommittedHistory): void {
  checkReaches(name, tree, committedHistory.lastZxid, committedHistory);
  checkTree(`the files of ${name}`, tree, committedHistory);
  committedHistory.compareDigest(`the files of ${name}`, committedHistory.lastZxid, tree.digest());
}

function checkReaches(
  name: string,
  { lastProcessedZxid }: DataTree,
  required: Zxid,
  committedHistory: CommittedHistory,
): void {
  if (lastProcessedZxid >= required) return;
  const message = `the files of ${name} end at 0x${zxidHex(lastProcessedZxid)}, but 0x${zxidHex(required)} was committed`;
  committedHistory.report(violation("committed transactions survive", message, name.split(" ")[0] as string));
}

/**
 * Checks that every log file is intact and matches the committed history. Recovery skips the logs before the newest
 * snapshot, but they are still needed for backups, for syncing learners and for falling back to an older snapshot.
 */
async function checkLogs(member: MemberFiles, committedHistory: CommittedHistory): Promise<void> {
  const { config, files, corruptedLogs } = member;
  const disk = offlineDisk(files);
  for (const log of await listLogs(disk, new DataDirectories(config).logs)) {
    let expected = log.zxid;
    const end = await scanLogFile(await disk.open(log.path, "read"), (entry, zxid) => {
      const logged = committedFrom(readTxn(entry), null, 0);
      const committed = committedHistory.get(zxid) ?? logged;
      if (zxid < expected || !isSameTxn(logged, committed) || !isDeepStrictEqual(logged.effects, committed.effects)) {
        throw new Error(`${basename(log.path)} has a record 0x${zxidHex(zxid)} that is not the committed transaction`);
      }
      expected = zxid + 1;
      return true;
    });
    if ((end.kind === "corrupt" && !corruptedLogs?.has(log.path)) || end.kind === "not a log") {
      throw new Error(`${basename(log.path)} is ${end.kind} at offset ${end.goodBytes}`);
    }
  }
}
