/** `vivarium restore`: brings a backup back, as it was at a moment: as a new data directory, or a part of it into a live ensemble. */
import { basename } from "node:path";
import { CONFIG_PATH, type Member, parseMembership, zxidEpoch, zxidHex } from "@vivarium/core/protocol";
import { isEveryAddress, NodeClock, NodeDisk } from "@vivarium/core/runtime";
import {
  BackupError,
  BackupFolder,
  endOf,
  findMoment,
  loadBackup,
  type Moment,
  restoreDirectory,
} from "@vivarium/server/internal/backup";
import type { NewHistorySettings } from "@vivarium/server/internal/storage";
import { type DataTree, NONE } from "@vivarium/server/internal/tree";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { ProgressLine } from "../../progress-line.ts";
import type { Terminal } from "../../terminal.ts";
import { readAuth } from "../auth-file.ts";
import { identityOptions } from "../identity-options.ts";
import { describeNewHistory, newHistoryOptions, readNewHistorySettings } from "../new-history-options.ts";
import { sequenceArguments, sequenceOption } from "../sequence-option.ts";
import { explain } from "./backup-command.ts";
import { keyOption, readKey, readPlace } from "./places.ts";

const options: readonly OptionSpec[] = [
  { name: "to", value: "DIR", doc: "A new data directory, or the zoo.cfg that names one" },
  {
    name: "at",
    value: "MOMENT",
    doc: "A time, 2026-12-19T02:00Z, or a transaction, 0x100000abc (default: the newest)",
  },
  { name: "backup", value: "NAME", doc: "Use only this backup of the folder, as `vivarium backup list` names it" },
  keyOption,
  ...newHistoryOptions,
  { name: "subtree", value: "PATH", doc: "Only this node and what is below it, into a live ensemble" },
  { name: "into", value: "HOSTS", doc: "That ensemble: host:port,host:port" },
  { name: "prune", doc: "With --subtree: also deletes what the backup does not have there" },
  { name: "yes", doc: "With --subtree: do it; without this, it only shows what would change" },
  sequenceOption,
  { name: "another-ensemble", doc: "The backup may be of another ensemble" },
  {
    name: "auth-file",
    value: "FILE",
    doc: "With --subtree: who may write there, user:PASSWORD (or VIVARIUM_AUTH=...)",
  },
  ...identityOptions,
  { name: "help", short: "h", doc: "This text" },
];

const help = `Brings back what \`vivarium backup\` has copied, as it was at any moment since the first backup.

  vivarium restore FOLDER --to DIR                            a new data directory, for each member of an ensemble
  vivarium restore FOLDER --subtree /app --into zk1:2181      a part of it into an ensemble that serves

${optionsHelp(options)}

Nothing that is there is deleted, but for --prune. docs/backup.md tells the rest.
`;

export interface RestoreCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
}

interface Part {
  readonly subtree: string;
  readonly hosts: string;
  readonly isPruned: boolean;
  readonly isMeant: boolean;
  readonly auth: string | undefined;
  /** The options by which the shell proves who we are, as words. */
  readonly identity: readonly string[];
  readonly applyArguments: readonly string[];
}

interface Plan {
  readonly folder: string;
  readonly to: string | Part;
  readonly mayBeAnother: boolean;
  readonly moment: Moment | undefined;
  readonly backupName: string | undefined;
  readonly keyFile: string | undefined;
  readonly history: NewHistorySettings;
}

export async function restoreCommand({ words, terminal }: RestoreCommandOptions): Promise<ExitCode> {
  const plan = await planOf({ name: "restore", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  const progress = new ProgressLine(terminal);
  try {
    const { tree, lastEpoch } = await load(plan, progress);
    if (typeof plan.to !== "string") {
      const { restoreSubtree } = await import("./restore-subtree.ts");
      return await restoreSubtree({ ...plan.to, mayBeAnother: plan.mayBeAnother, tree, terminal });
    }
    const place = await readPlace(plan.to);
    if (!plan.mayBeAnother) refuseStrangers(tree, place.membership?.members ?? []);
    const { nodes, lastProcessedZxid } = tree;
    const ports = { disk: new NodeDisk(), clock: new NodeClock() };
    const history = await restoreDirectory({ ...ports, ...place, ...plan.history, tree, lastEpoch });
    const znodes = `${nodes.size.toLocaleString("en-US")} znodes`;
    progress.note(`Restored ${znodes}, as after transaction 0x${zxidHex(lastProcessedZxid)}: ${history.snapshotPath}`);
    progress.note(describeNewHistory(history));
    return ExitCode.ok;
  } catch (error) {
    return explain("restore", error, progress);
  }
}

/** An ensemble notes its members in its tree: one of them must be among those who are to get it. */
function refuseStrangers({ nodes }: DataTree, members: readonly Member[]): void {
  const node = nodes.findPath(CONFIG_PATH);
  const noted = parseMembership(node === NONE ? "" : Buffer.from(nodes.data(node) ?? []).toString());
  const [then, now] = [addressesOf("problem" in noted ? [] : noted.members), addressesOf(members)];
  if (then.length === 0 || now.length === 0 || then.some((address) => now.includes(address))) return;
  throw new BackupError(
    `This does not look like the ensemble of this backup, whose servers were ${then.join(", ")}`,
    "Nothing was changed. If that is meant, as on new machines, add --another-ensemble.",
  );
}

const addressesOf = (members: readonly Member[]) =>
  members
    .flatMap(({ addresses }) => addresses)
    .filter(({ host }) => !isEveryAddress(host))
    .map(({ host, quorumPort }) => `${host}:${quorumPort}`);

async function load({ folder: path, moment, backupName, keyFile }: Plan, progress: ProgressLine) {
  const folder = new BackupFolder({ disk: new NodeDisk(), path, key: await readKey(keyFile) });
  const backups = await folder.backups(({ problem }, isNewest) => {
    // Who asks for the newest must not be given older data, and be told that all is well.
    if (isNewest && moment === undefined && backupName === undefined)
      throw new BackupError(
        problem,
        "That is the newest backup. `vivarium backup list` tells what to do about it, and what --at can restore of older ones.",
      );
    progress.note(`${problem}. Looking at the others.`);
  });
  const chosen = backups.filter(({ name }) => backupName === undefined || name === basename(backupName));
  if (chosen.length === 0 && backupName !== undefined) {
    throw new BackupError(`${path} has no backup ${backupName}`, "`vivarium backup list` shows the names.");
  }
  const { backup, through, warnings } = await findMoment(chosen, moment);
  for (const warning of warnings) progress.note(`Warning: ${warning}`);
  const { tree } = await loadBackup(backup, through, (file) => progress.watch(`reading ${file}`, 0));
  progress.end();
  return { tree, lastEpoch: Math.max(...backups.map(({ manifest }) => zxidEpoch(endOf(manifest)))) };
}

function readPlan(line: CommandLine): Plan {
  const [folder, ...others] = line.operands;
  if (folder === undefined) throw new UsageError("from where? Write the folder that `vivarium backup` has written to.");
  if (others.length > 0) throw new UsageError(`what is ${others.join(" ")}? --to DIR says where it goes to.`);
  return {
    folder,
    to: readTarget(line),
    mayBeAnother: line.has("another-ensemble"),
    moment: readMoment(line.value("at")),
    backupName: line.value("backup"),
    keyFile: line.value("key-file"),
    history: readNewHistorySettings(line),
  };
}

function readTarget(line: CommandLine): string | Part {
  const [to, subtree, hosts] = ["to", "subtree", "into"].map((name) => line.value(name));
  if (subtree === undefined && hosts === undefined) {
    if (to === undefined) throw new UsageError("where to? --to DIR, or --subtree PATH --into HOSTS.");
    return to;
  }
  if (subtree === undefined || hosts === undefined || to !== undefined) {
    throw new UsageError("--subtree PATH and --into HOSTS go together, without --to.");
  }
  const misplaced = newHistoryOptions.find(({ name }) => line.has(name));
  if (misplaced !== undefined) throw new UsageError(`--${misplaced.name} applies only to --to, not to --subtree.`);
  if (!/^\/(?!.*\/$)/.test(subtree)) throw new UsageError(`--subtree ${subtree}: write a path, such as /app.`);
  return {
    subtree,
    hosts,
    isPruned: line.has("prune"),
    isMeant: line.has("yes"),
    auth: readAuth(line.value("auth-file")),
    applyArguments: sequenceArguments(line),
    identity: identityOptions.flatMap(({ name, value }) =>
      line.has(name) ? [`--${name}`, ...(value === undefined ? [] : line.values(name).slice(-1))] : [],
    ),
  };
}

function readMoment(text: string | undefined): Moment | undefined {
  if (text === undefined) return undefined;
  if (/^0x[0-9a-fA-F]+$/.test(text) && Number.isSafeInteger(Number(text))) return { zxid: Number(text) };
  const timeMs = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN;
  if (!Number.isNaN(timeMs)) return { timeMs };
  throw new UsageError(`--at ${text}: write a time, 2026-12-19T02:00Z, or a transaction, 0x100000abc.`);
}
