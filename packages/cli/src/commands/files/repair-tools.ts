/** `vivarium log repair` and `chop`: a log with less in it. What was there before is always kept, and it is said where. */
import { chmod, chown, constants, copyFile, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { type DiskLock, NodeDisk } from "@vivarium/core/runtime";
import { endText, logFilesAt, type Rewritten, rewriteLog, zxidText } from "@vivarium/server/internal/data-files";
import {
  intactText,
  LogContinuity,
  listLogs,
  listSnapshots,
  lowerWatermark,
  type TornTail,
  tailOf,
  WATERMARK_FILE,
} from "@vivarium/server/internal/storage";
import { type CommandLine, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { readPoint } from "./points.ts";
import { operandsOf, type Tool } from "./tool.ts";

const out = { name: "out", value: "FILE" } as const;

const repair: Tool = {
  name: "repair",
  operands: "FILE",
  does: "Cuts a damaged log off where the damage begins",
  options: [
    { name: "yes", doc: "Do it; without this, it only says what would be done and what would be lost" },
    { ...out, doc: "Write the repaired log here, and leave FILE as it is" },
    {
      name: "fix-checksums",
      doc: "Believe transactions whose checksum alone is wrong, as zkTxnLogToolkit -r does: they may be spoiled",
    },
  ],
  run: repairFile,
};

const chop: Tool = {
  name: "chop",
  operands: "FILE ZXID",
  does: "Copies a log up to and with a transaction",
  options: [{ ...out, doc: "The copy (default FILE.chopped-ZXID)" }],
  async run(line, terminal) {
    const [from = "", zxid = ""] = operandsOf(line, "FILE", "ZXID");
    const point = readPoint(zxid);
    if (!("zxid" in point)) throw new UsageError("chop wants a zxid, such as 0x1a0000002f.");
    const to = line.value("out") ?? `${from}.chopped-${point.zxid.toString(16)}`;
    const disk = new NodeDisk();
    const { hasThrough, records } = await rewriteLog({ disk, from, to: undefined, through: point.zxid });
    if (!hasThrough) {
      terminal.complain(
        `vivarium log chop: ${from} has no transaction ${zxidText(point.zxid)}. Nothing was written.\n`,
      );
      return ExitCode.unexpected;
    }
    await rewriteLog({ disk, from, to, through: point.zxid });
    terminal.print(`${to} has the ${records} transactions up to ${zxidText(point.zxid)}; ${from} is as it was.\n`);
    return ExitCode.ok;
  },
};

export const repairTools: readonly Tool[] = [repair, chop];

async function repairFile(line: CommandLine, terminal: Terminal): Promise<ExitCode> {
  const [from = "", more] = operandsOf(line, "FILE");
  if (more !== undefined) throw new UsageError(`one file at a time: what is ${more}?`);
  const disk = new NodeDisk();
  const [file] = await logFilesAt(disk, [from]);
  if (file !== from)
    throw new UsageError(`${from} is a directory. vivarium log verify ${from} tells which file is damaged.`);
  const believesContent = line.has("fix-checksums");
  const planned = await rewriteLog({ disk, from, to: undefined, believesContent });
  const loss = await durableLoss(disk, from, planned);
  if (planned.end.kind === "complete" && planned.believed.length === 0 && loss === null) {
    terminal.print(`${from} is whole: there is nothing to repair.\n`);
    return ExitCode.ok;
  }
  terminal.print(outlook(from, planned, await tailOf(disk, from, planned.end), loss));
  const to = line.value("out");
  if (to !== undefined) {
    await rewriteLog({ disk, from, to, believesContent });
    terminal.print(`\n${to} has them; ${from} is as it was.\n`);
    return ExitCode.ok;
  }
  if (!line.has("yes")) {
    terminal.print(
      `\nNothing was changed. If that is what you want: add --yes, or --out FILE to write another file.\n`,
    );
    return ExitCode.unexpected;
  }
  const lock = await lockOf(disk, from);
  try {
    const kept = await replace(disk, from, believesContent);
    if (loss !== null) await acceptLoss(disk, dirname(from), loss);
    terminal.print(`\nDone. The file as it was is ${kept}.\n`);
    return ExitCode.ok;
  } finally {
    await lock?.release();
  }
}

/** Transactions that the watermark calls durable, and that the repaired log will not have. */
interface Loss {
  /** The last zxid that remains; -1 if the file keeps no transaction. */
  readonly kept: number;
  readonly durable: number;
}

async function durableLoss(disk: NodeDisk, file: string, { last }: Rewritten): Promise<Loss | null> {
  const directory = dirname(resolve(file));
  if ((await listLogs(disk, directory)).at(-1)?.path !== resolve(file)) return null;
  const continuity = await LogContinuity.read(disk, { logs: directory, snapshots: directory });
  const kept = last ?? -1;
  const durable = continuity.durableBeyond({ zxid: kept, timeMs: 0, isIntact: false });
  if (durable === null) return null;
  // After a SNAP sync the watermark is at the received snapshot, which this directory need not show.
  const hasSnapshots = (await listSnapshots(disk, directory)).length > 0;
  return !hasSnapshots && continuity.replacedAt.includes(durable) ? null : { kept, durable };
}

/** Lowers the watermark, without which the server would go on refusing the shorter log. */
async function acceptLoss(disk: NodeDisk, directory: string, { kept }: Loss): Promise<void> {
  const path = join(directory, WATERMARK_FILE);
  const { uid, gid } = await stat(path);
  await lowerWatermark(disk, { logs: directory, snapshots: directory }, kept);
  if (process.getuid?.() === 0) await chown(path, uid, gid);
}

function outlook(
  file: string,
  { records, last, believed, end }: Rewritten,
  tail: TornTail | null,
  loss: Loss | null,
): string {
  const upTo = last === null ? "" : `, the last ${zxidText(last)}`;
  const believing =
    believed.length === 0 ? "" : `- Believed though their checksums are wrong: ${believed.map(zxidText).join(", ")}.\n`;
  const losing = end.kind === "complete" ? "" : `- Left out is all that follows: ${endText(end)}.\n`;
  const intact = tail?.intact ? `- Also left out: ${intactText(tail.intact)}.\n` : "";
  const lost =
    loss === null
      ? ""
      : `- Transactions up to ${zxidText(loss.durable)} were durable. The server will start without the missing ones.\n`;
  return `${file}
- Kept are ${records} transactions${upTo}.
${believing}${losing}${intact}${lost}- In an ensemble do not repair a member's log: run vivarium repair, which keeps the files and syncs from the leader.
`;
}

/** So that no server writes to it meanwhile. @throws DirectoryLockedError */
async function lockOf(disk: NodeDisk, file: string): Promise<DiskLock | undefined> {
  const directory = dirname(resolve(file));
  return basename(directory) === "version-2" ? disk.lock(dirname(directory), "vivarium log repair") : undefined;
}

/** The file has its old content or its new one, whenever this is interrupted. Returns where the old one is kept. */
async function replace(disk: NodeDisk, file: string, believesContent: boolean): Promise<string> {
  let kept = `${file}.before-repair`;
  for (let number = 2; (await disk.stat(kept)) !== null; number++) kept = `${file}.before-repair.${number}`;
  await copyFile(file, kept, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);
  const repaired = `${file}.repaired.tmp`;
  // Of a repair that was interrupted.
  if ((await disk.stat(repaired)) !== null) await disk.unlink(repaired);
  await rewriteLog({ disk, from: file, to: repaired, believesContent });
  // Root repairs what the server's user has to go on with.
  const { uid, gid, mode } = await stat(file);
  await chmod(repaired, mode);
  if (process.getuid?.() === 0) await chown(repaired, uid, gid);
  await disk.rename(repaired, file);
  await disk.syncDirectory(dirname(file));
  return kept;
}
