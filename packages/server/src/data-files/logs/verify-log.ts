/**
 * Verifies log files: checksums, continuity, file names and transaction types. It also checks that the log reaches the
 * watermark, the last zxid that the server recorded as durable. Gaps are judged by the snapshots and the watermark file
 * in each log's directory.
 */
import { basename, dirname, resolve } from "node:path";
import type { Zxid } from "@vivarium/core/protocol";
import type { Disk } from "@vivarium/core/runtime";
import {
  intactText,
  LogContinuity,
  type LogFile,
  type LogFileEnd,
  type LogGap,
  listLogs,
  listSnapshots,
  readWatermark,
  type Succession,
  type TornTail,
  tailText,
} from "../../storage/index.ts";
import { zxidText } from "../format.ts";
import { LogWalk } from "./log-walk.ts";
import { endText, isDamaged, readLogFile, recordOf } from "./read-log.ts";
import { SnapshotCover } from "./snapshot-cover.ts";

/** The findings of a check, as messages without a full stop. */
export interface LogFindings {
  /** Findings that are certainly damage. */
  readonly problems: string[];
  /** Findings that may or may not be damage. */
  readonly unchecked: string[];
  /** Harmless findings, such as the gap left by a SNAP sync. */
  readonly notes: string[];
}

export interface LogReport extends LogFindings {
  readonly file: string;
  readonly records: number;
  /** Null when there is no record. */
  readonly first: TxnPosition | null;
  readonly last: TxnPosition | null;
  readonly end: LogFileEnd;
}

export interface TxnPosition {
  readonly zxid: Zxid;
  /** By the leader's clock, milliseconds since 1970; undefined for a transaction of unknown type. */
  readonly wallMs: number | undefined;
}

export interface VerifyLogsOptions {
  /** The version-2 directory with the snapshots. Default: the directory of each log file. */
  readonly snapshots?: string | undefined;
}

/** At most this many problems of one kind are listed for a file. */
const MAX_LISTED_PROBLEMS = 10;

/**
 * Yields a report for each file, in their order. A file must continue the one before it if both are in one directory.
 * @throws StorageError, or the error of the operating system, if a file cannot be read
 */
export async function* verifyLogs(
  disk: Disk,
  files: readonly string[],
  options: VerifyLogsOptions = {},
): AsyncGenerator<LogReport, void, undefined> {
  let verifier: DirectoryVerifier | null = null;
  for (const [index, file] of files.entries()) {
    const directory = dirname(resolve(file));
    if (verifier?.directory !== directory) verifier = await DirectoryVerifier.open(disk, directory, options);
    yield await verifier.verify(file, files[index + 1]);
  }
}

/** Checks whether a log directory without log files has lost them. */
export async function verifyWithoutLogs(
  disk: Disk,
  directory: string,
  options: VerifyLogsOptions,
): Promise<LogFindings> {
  const findings = noFindings();
  await (await DirectoryVerifier.open(disk, directory, options)).checkEnd(directory, findings);
  return findings;
}

const noFindings = (): LogFindings => ({ problems: [], unchecked: [], notes: [] });

/** A record that does not directly follow the previous one. */
interface Discontinuity {
  readonly step: Succession;
  readonly last: Zxid;
  readonly next: Zxid;
  /** The location of `next`, for use in a message. */
  readonly location: string;
  /** The unreadable bytes between the two. */
  readonly tails: readonly TornTail[];
}

class DirectoryVerifier {
  readonly directory: string;
  readonly #disk: Disk;
  readonly #logs: readonly LogFile[];
  readonly #cover: SnapshotCover;
  readonly #walk: LogWalk;
  #corruptWatermarks: readonly string[] = [];

  static async open(disk: Disk, logs: string, { snapshots = logs }: VerifyLogsOptions): Promise<DirectoryVerifier> {
    const walk = new LogWalk(await LogContinuity.read(disk, { logs, snapshots }));
    const cover = new SnapshotCover(disk, await listSnapshots(disk, snapshots));
    const verifier = new DirectoryVerifier(disk, logs, await listLogs(disk, logs), cover, walk);
    verifier.#corruptWatermarks = (await readWatermark(disk, { logs, snapshots })).corruptFiles;
    return verifier;
  }

  private constructor(disk: Disk, directory: string, logs: readonly LogFile[], cover: SnapshotCover, walk: LogWalk) {
    this.#disk = disk;
    this.directory = directory;
    this.#logs = logs;
    this.#cover = cover;
    this.#walk = walk;
  }

  /** @param nextFile the file that is verified next */
  async verify(file: string, nextFile: string | undefined): Promise<LogReport> {
    const { report, breaks } = await this.#read(file);
    const { first, end, problems } = report;
    for (const discontinuity of breaks) await this.#checkBreak(discontinuity, report);
    const position = this.#logs.findIndex(({ path }) => path === resolve(file));
    if (position === 0 && first !== null) await this.#checkStart(first.zxid, report);
    const tail = await this.#walk.fileEnded(this.#disk, file, end);
    if (tail !== null && (isDamaged(end) || this.#isHole(tail, position))) {
      if (isDamaged(end)) problems.push(endText(end));
      else problems.push(`${tailText(tail)}; the next log file shows that this was not the end of the log`);
      if (end.kind === "corrupt") problems.push(intactText(tail.intact));
      // Skip past the damage that was just reported, so that it is not reported again as a gap before the next file.
      this.#walk.last = tail.intact?.last ?? this.#walk.last;
    } else {
      if (position !== -1) await this.#checkWhatFollows(position, nextFile, report);
      if (tail !== null && tail.intact !== null && problems.length === 0) {
        report.unchecked.push(
          `${tail.reason}; ${intactText(tail.intact)}; a power failure during a write leaves this, but so does a zeroed sector in acknowledged data`,
        );
      }
    }
    const name = /^log\.([0-9a-f]+)$/i.exec(basename(file))?.[1];
    if (name !== undefined && first !== null && Number.parseInt(name, 16) !== first.zxid) {
      problems.push(
        `its name indicates that it begins with 0x${name}, but it begins with ${zxidText(first.zxid)}; a server locates transactions by file name`,
      );
    }
    return report;
  }

  /**
   * Whether the next file continues from the intact records after the damage. After a power failure it would continue
   * from the records before the damage.
   */
  #isHole({ intact }: TornTail, position: number): boolean {
    const next = position === -1 ? undefined : this.#logs[position + 1];
    if (intact === null || next === undefined) return false;
    return this.#walk.continuity.between(intact.last, next.zxid).kind === "continuous";
  }

  async #read(file: string): Promise<{ report: LogReport; breaks: Discontinuity[] }> {
    const walk = this.#walk;
    const findings = noFindings();
    const breaks: Discontinuity[] = [];
    let records = 0;
    let first: TxnPosition | null = null;
    let last: TxnPosition | null = null;
    const reading = readLogFile({
      disk: this.#disk,
      path: file,
      keep(entry, zxid, offset) {
        const { last: previous, tails } = walk;
        const step = walk.record(entry, zxid);
        if (previous !== null && step !== null && step.kind !== "continuous") {
          breaks.push({ step, last: previous, next: zxid, location: `the record at byte ${offset}`, tails });
        }
        const { txn, problem } = recordOf(entry, zxid, offset);
        if (problem !== undefined && findings.problems.length < MAX_LISTED_PROBLEMS) {
          findings.problems.push(
            `transaction ${zxidText(zxid)} at byte ${offset} has a correct checksum but is malformed: ${problem}`,
          );
        }
        last = { zxid, wallMs: txn?.header.time };
        first ??= last;
        records++;
        return undefined;
      },
    });
    const end = (await reading.next()).value as LogFileEnd;
    return { report: { file, records, first, last, end, ...findings }, breaks };
  }

  /**
   * Checks the last file against the watermark. A torn file that is verified alone is checked against the next file's
   * name.
   */
  async #checkWhatFollows(position: number, nextFile: string | undefined, report: LogReport): Promise<void> {
    const next = this.#logs[position + 1];
    const { last, tails, continuity } = this.#walk;
    if (next === undefined) return this.checkEnd(report.file, report);
    if (last === null || tails.length === 0 || (nextFile !== undefined && resolve(nextFile) === next.path)) return;
    const step = continuity.between(last, next.zxid);
    await this.#checkBreak({ step, last, next: next.zxid, location: basename(next.path), tails }, report);
  }

  async checkEnd(path: string, findings: LogFindings): Promise<void> {
    const { last, tails, continuity } = this.#walk;
    const damage = this.#walk.damageAtEnd(path);
    if (damage !== null) {
      findings.problems.push(`${damage.problem}${await this.#coverText(continuity.watermark?.zxid ?? -1)}`);
      return;
    }
    for (const file of this.#corruptWatermarks) {
      const text = `${file} is corrupt, and a server writes a new one`;
      if (continuity.watermark !== null) findings.notes.push(text);
      else findings.unchecked.push(`${text}; without it nothing shows whether the end of the log is missing`);
    }
    const gap = continuity.gapAtEnd(last ?? 0);
    if (gap !== null) await this.#checkGap(gap, `${gap.reason} after the last record`, tails, findings);
  }

  /** Checks that the log reaches back to an intact snapshot. */
  async #checkStart(first: Zxid, findings: LogFindings): Promise<void> {
    const oldest = this.#cover.files.at(-1);
    const step = oldest === undefined ? null : this.#walk.continuity.between(oldest.zxid, first);
    if (step?.kind !== "gap" || (await this.#cover.of(step.gap.through)) !== null) return;
    findings.problems.push(`${step.gap.reason} before the first record of the log, and no intact snapshot has them`);
  }

  async #checkBreak({ step, last, next, location, tails }: Discontinuity, findings: LogFindings): Promise<void> {
    if (findings.problems.length >= MAX_LISTED_PROBLEMS) return;
    if (step.kind === "gap") {
      const cause = tails[0] === undefined ? "" : ` (in ${basename(tails[0].path)}, ${tails[0].reason})`;
      await this.#checkGap(step.gap, `${step.gap.reason} before ${location}${cause}`, tails, findings);
    }
    if (step.kind === "out of order") {
      findings.problems.push(`transaction ${zxidText(next)} comes after ${zxidText(last)}, in ${location}`);
    }
    if (step.kind === "unproven") {
      findings.notes.push(
        `an epoch starts at ${zxidText(next)}, and the log cannot show that ${zxidText(last)} was the last transaction before it; vivarium doctor compares the digests`,
      );
    }
  }

  /**
   * Reports a gap as harmless or as damage. It is harmless if the server continued from a snapshot there, and an intact
   * snapshot covers it.
   */
  async #checkGap(gap: LogGap, text: string, tails: readonly TornTail[], findings: LogFindings): Promise<void> {
    const { files } = this.#cover;
    const isRecorded = this.#walk.continuity.replacedAt.includes(gap.through);
    if (files.length === 0) {
      const advice =
        "there is no snapshot here that could have them; if dataDir is elsewhere, specify it with --data-dir";
      (isRecorded ? findings.unchecked : findings.problems).push(`${text}; ${advice}`);
      return;
    }
    const cover = await this.#cover.of(gap.through);
    const isSnapshotName = files.some(({ zxid }) => zxid === gap.through);
    // The snapshot that explained the gap may have been purged.
    const isBeforeAllSnapshots = files.every(({ zxid }) => zxid > gap.through);
    const isExplained = (isRecorded || isSnapshotName || isBeforeAllSnapshots) && tails.every((tail) => !tail.intact);
    if (cover === null) findings.problems.push(`${text}, and no intact snapshot has them`);
    else if (isExplained) findings.notes.push(`${text}; ${basename(cover.path)} has them, so nothing is lost`);
    else findings.problems.push(`${text}${await this.#coverText(gap.through)}`);
  }

  async #coverText(zxid: Zxid): Promise<string> {
    const cover = await this.#cover.of(zxid);
    return cover === null ? "" : `; ${basename(cover.path)} has these transactions, so a server does not need them`;
  }
}
