/**
 * `vivarium recover zoo.cfg`: forces a new single-server cluster after permanent quorum loss. This file checks and explains;
 * `recoverMember` changes the files.
 */
import { viewMembers } from "@vivarium/client";
import { type Member, readTxn, type Zxid, zxidEpoch, zxidHex } from "@vivarium/core/protocol";
import { collectLogs, type Disk, type DiskLock, NodeDisk } from "@vivarium/core/runtime";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { recoverMember } from "@vivarium/server/internal/ensemble";
import {
  DataDirectories,
  listLogs,
  listSnapshots,
  type NewHistorySettings,
  newHistoryEpoch,
  readEpochs,
  readTxnLog,
} from "@vivarium/server/internal/storage";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { loadServerConfig } from "../environment/load-server-config.ts";
import { describeNewHistory, newHistoryOptions, readNewHistorySettings } from "../new-history-options.ts";
import { describeFailure } from "../start-failure.ts";

const options: readonly OptionSpec[] = [
  { name: "yes", doc: "Do it; without this, it only says what would be done and what may be lost" },
  ...newHistoryOptions,
  { name: "help", short: "h", doc: "This text" },
];

const help = `For an ensemble that has lost its quorum for good: makes a server that is left a new ensemble of one, with its data.

  vivarium recover zoo.cfg [options]   with the configuration of that server, which must not run

${optionsHelp(options)}

It raises the epoch, renews the cluster ID and expires the old sessions. Existing logs and snapshots are kept, and so is
a copy of each configuration file. See docs/membership.md.
`;

/** How long another member may take to show that it runs. */
const ANSWER_MS = 3000;

export interface RecoverCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
}

interface Plan {
  readonly file: string;
  readonly isMeant: boolean;
  readonly history: NewHistorySettings;
}

export async function recoverCommand({ words, terminal }: RecoverCommandOptions): Promise<ExitCode> {
  const plan = await planOf({ name: "recover", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  try {
    return await recover(plan, terminal);
  } catch (error) {
    const { exitCode, lines, expected } = describeFailure(error);
    if (!expected) throw error;
    for (const line of lines) terminal.complain(`vivarium recover: ${line}\n`);
    return exitCode;
  }
}

function readPlan(line: CommandLine): Plan {
  const [file, ...others] = line.operands;
  if (file === undefined) throw new UsageError("which server? Write the name of its zoo.cfg.");
  if (others.length > 0) throw new UsageError(`one configuration file is enough: what is ${others.join(" ")}?`);
  return { file, isMeant: line.has("yes"), history: readNewHistorySettings(line) };
}

async function recover({ file, isMeant, history }: Plan, terminal: Terminal): Promise<ExitCode> {
  const { config } = await loadServerConfig({ file });
  const { members } = config.membership;
  const self = members.find(({ id }) => id === config.id);
  const others = members.filter((member) => member !== self);
  if (self === undefined || others.length === 0) {
    throw new UsageError(`${file} lists no other server, so none is missing. Start it: vivarium server ${file}.`);
  }
  const disk = new NodeDisk();
  const directories = new DataDirectories(config);
  const locks = await lockAll(disk, directories);
  try {
    const running = (
      await viewMembers(others, { hosts: `localhost:${config.clientPort}`, timeoutMs: ANSWER_MS })
    ).filter(({ answerMs }) => answerMs !== null);
    if (running.length > 0) {
      const names = running.map(({ id, client, state }) => `server ${id} at ${client} (${state})`).join(", ");
      terminal.complain(
        `vivarium recover: there is ${names}. If a majority can run again, start it, and nothing is lost. Otherwise stop them first: they belong to the old ensemble. Nothing was changed.\n`,
      );
      return ExitCode.unexpected;
    }
    const last = await lastTransaction(disk, directories);
    const { acceptedEpoch } = await readEpochs(disk, directories.snapshots);
    const lastEpoch = Math.max(acceptedEpoch, zxidEpoch(last.zxid));
    const epoch = newHistoryEpoch(config.dataDir, lastEpoch, history.epochIncrement);
    terminal.print(outlook(config, self, others, last));
    const sessions = history.keepSessions ? "kept" : "expired, and their ephemeral nodes deleted (see --keep-sessions)";
    terminal.print(`- The epoch goes from ${lastEpoch} to ${epoch}. The old sessions are ${sessions}.\n`);
    if (!isMeant) {
      terminal.print(`\nNothing was changed. If that is what you want: vivarium recover ${file} --yes\n`);
      return ExitCode.unexpected;
    }
  } finally {
    for (const lock of locks) await lock.release();
  }
  const logs = collectLogs();
  const recovered = await recoverMember({ config, logger: logs.logger, ...history });
  for (const { level, message } of logs.records) {
    if (level === "warn" || level === "error") terminal.complain(`vivarium recover: ${message}\n`);
  }
  terminal.print(`\n${describeNewHistory(recovered)}\n`);
  terminal.print(
    `Done; what was before is in ${recovered.keptFiles.join(" and ")}. Start it: vivarium server ${file}\n`,
  );
  return ExitCode.ok;
}

/** So that no server uses them meanwhile. @throws DirectoryLockedError */
async function lockAll(disk: Disk, { dataDir, dataLogDir }: DataDirectories): Promise<DiskLock[]> {
  const locks: DiskLock[] = [];
  for (const directory of new Set([dataDir, dataLogDir])) locks.push(await disk.lock(directory, "vivarium recover"));
  return locks;
}

interface LastTransaction {
  readonly zxid: Zxid;
  /** By the leader's clock; undefined when only a snapshot has it. */
  readonly wallMs: number | undefined;
}

async function lastTransaction(disk: Disk, { logs, snapshots }: DataDirectories): Promise<LastTransaction> {
  const ofSnapshots = Math.max(0, ...(await listSnapshots(disk, snapshots)).map(({ zxid }) => zxid));
  const newestLog = (await listLogs(disk, logs)).at(-1);
  if (newestLog === undefined) return { zxid: ofSnapshots, wallMs: undefined };
  let wallMs: number | undefined;
  const zxid = await readTxnLog({
    disk,
    directory: logs,
    after: newestLog.zxid - 1,
    visit(entry) {
      wallMs = readTxn(entry).header.time;
      return true;
    },
  });
  return { zxid: Math.max(zxid, ofSnapshots), wallMs };
}

function outlook(
  { dataDir }: ServerConfig,
  { id }: Member,
  others: readonly Member[],
  { zxid, wallMs }: LastTransaction,
): string {
  const when = wallMs === undefined ? "" : `, made at ${new Date(wallMs).toISOString()}`;
  const names = others.map((other) => other.id).join(", ");
  return `Server ${id} becomes an ensemble of its own, with the data in ${dataDir}.

- The last transaction there is 0x${zxidHex(zxid)}${when}. Whatever the others acknowledged after it is lost.
  Run this without --yes on every server whose disk is left, and choose the one with the highest.
- The old members (${names}) must never start again with their old data: a majority of them would go on as the old
  ensemble. The new cluster refuses them. Move their data directories aside, and let them join as new servers.
`;
}
