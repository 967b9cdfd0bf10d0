import { Option } from "commander";
import { type Handler, integerOption, type LazyCommand } from "../command-line.ts";
import {
  adminIdentityOptions,
  authFileOption,
  explicitAuthFileOption,
  identityOptions,
  newHistoryOptions,
  partialOption,
  rootOption,
  SERVER_FLAGS,
  sequenceOption,
} from "./shared-options.ts";

const POINT = "a zxid such as 0x1a0000002f, a time such as 2026-12-19T03:00Z, or an age such as 1h";
const FOLDER = "Backup folder, or s3://BUCKET/PREFIX";
const DEFAULT_EXIT_CODES = "0 success, 1 damaged or unreadable files, 2 invalid arguments";
const VERIFY_EXIT_CODES = "0 healthy, 1 damaged, 2 invalid arguments, 5 could not check";

const keyFileOption = () =>
  new Option("--key-file <file>", "File with the encryption key, at least 32 characters long");
const keepOption = () =>
  new Option(
    "--keep <retention>",
    "Delete old backups: 7 keeps the newest 7, and 14d keeps those that cover the last 14 days",
  );
const jsonLinesOption = () => new Option("--json", "Print one JSON value per line");
const logDirOption = () =>
  new Option("--log-dir <dir>", "Transaction log directory, if the server has a separate dataLogDir");
const pathOption = () => new Option("-p, --path <path>", "Include only this znode and its descendants");

/** Declares the commands that work on backups, transaction logs and snapshots. */
export function defineDataCommands(root: LazyCommand): void {
  root.commandsGroup("Back up and inspect data:");
  defineBackupCommand(root);
  defineRestoreCommand(root);
  root
    .command("purge")
    .summary("Delete old snapshots and transaction logs")
    .description(
      `Delete old snapshots and transaction logs, like zkCleanup.sh. On a stopped server, the command first loads the data, which takes as much memory as the server needs, and deletes nothing if that fails. After a digest mismatch, the existing files are first kept in the directory "preserved".

For a running server, pass --online or set autopurge.purgeInterval. To delete old backups, use vivarium backup purge.`,
    )
    .argument("<zoo.cfg|dir>", "Configuration file or data directory")
    .addOption(
      integerOption(
        "-n, --keep <n>",
        "Number of intact snapshots to keep, at least 3 (default: autopurge.snapRetainCount)",
        3,
        2 ** 31 - 1,
      ),
    )
    .option("--online", "Also purge if the server is running")
    .option("--dry-run", "List the files without deleting them")
    .epilog({
      examples: ["vivarium purge zoo.cfg --keep 5"],
      exitCodes: "0 success, 2 invalid arguments, 3 data directory missing or in use, 10 damaged or unreadable files",
    })
    .handler(async () => (await import("../commands/files/purge-command.ts")).purgeCommand);
  defineLogCommand(root);
  defineSnapshotCommand(root);
}

function defineBackupCommand(root: LazyCommand): void {
  const load = async () => (await import("../commands/backup/backup-command.ts")).backupCommand;
  const backup = root
    .command("backup")
    .usage("<source> --to <folder> [options]\n       vivarium backup <command> <folder> [options]")
    .summary("Back up a running server, and manage backups")
    .description(
      "Back up a Vivarium or Apache ZooKeeper server while it is running. The first backup is a full one, and later runs add only the new transactions. Use vivarium restore to restore a backup.",
    )
    .argument(
      "<source>",
      "Data directory, zoo.cfg, or the admin server URLs of one or more members: http://zk1:8080,http://zk2:8080",
    )
    .option(
      "--to <folder>",
      'Backup folder, s3://BUCKET/PREFIX, or "-" to write a tar archive to standard output (required)',
    )
    .option("--full", "Start a new full backup even if the last one could be extended")
    .option("--full-every <age>", "Start a new full backup if the last one is this old: 6h, 1d")
    .option("--verify", "Load the stored backup, and fail unless it is intact and has every acknowledged write")
    .addOptions(
      keepOption(),
      keyFileOption(),
      authFileOption("the superuser, for an admin server URL"),
      integerOption(
        "--timeout <ms>",
        "Give up on an admin server that sends nothing for this long",
        1,
        3_600_000,
      ).default(60_000),
      ...adminIdentityOptions(),
    )
    .epilog({
      examples: [
        "vivarium backup zoo.cfg --to /backups --keep 14d",
        "vivarium backup http://zk1:8080,http://zk2:8080 --to s3://backups/zk --verify",
      ],
      exitCodes: "0 success, 1 backup failed, 2 invalid arguments, 10 the server's files are damaged or unreadable",
      page: "operations/backup",
    })
    .handler(load);
  const define = (name: string, description: string, example: string, exitCodes: string) =>
    backup
      .command(name)
      .description(description)
      .argument("<folder>", FOLDER)
      .addOption(keyFileOption())
      .epilog({ examples: [`vivarium backup ${name} ${example}`], exitCodes, page: "operations/backup" })
      .handler(load);
  define(
    "verify",
    "Verify each backup by loading it",
    "/backups --max-age 6h",
    "0 healthy, 1 damaged or too old, 2 invalid arguments, 5 could not check",
  ).option("--max-age <age>", "Fail if the latest backup is older than this: 90s, 15m, 6h, 2d");
  define("list", "List the backups and the period that each covers", "/backups", DEFAULT_EXIT_CODES);
  define("purge", "Delete old backups; requires --keep", "/backups --keep 7", DEFAULT_EXIT_CODES).addOption(
    keepOption(),
  );
}

function defineRestoreCommand(root: LazyCommand): void {
  const inGroup = (heading: string, ...options: Option[]) => options.map((option) => option.helpGroup(heading));
  root
    .command("restore")
    .summary("Restore a backup, optionally to a point in time")
    .description(
      "Restore a backup, optionally to a point in time. Either create a new data directory (once for each member of an ensemble), or restore one subtree into a running ensemble. Existing data is deleted only with --prune.",
    )
    .argument("<folder>", FOLDER)
    .option("--at <point>", `Restore point: ${POINT} (default: the latest)`)
    .option("--backup <name>", "Use only this backup, as named by vivarium backup list")
    .option("--another-ensemble", "Allow a backup that was taken from a different ensemble")
    .addOptions(
      keyFileOption(),
      ...inGroup(
        "Options for restoring a data directory:",
        new Option("--to <zoo.cfg|dir>", "New data directory, or the configuration file that names it"),
        ...newHistoryOptions(),
      ),
      ...inGroup(
        "Options for restoring a subtree:",
        new Option("--subtree <path>", "Znode to restore, with its descendants"),
        new Option("--into, --server <hosts>", "Ensemble to restore into: host:port,host:port (required)"),
        new Option("--prune", "Also delete znodes in the subtree that are not in the backup"),
        new Option("--yes", "Apply the changes; without this option, only show them"),
        rootOption(),
        partialOption(),
        sequenceOption(),
        authFileOption("a user who may write the subtree"),
      ),
      ...identityOptions(),
    )
    .epilog({
      examples: [
        "vivarium restore /backups --to zoo.cfg --at 2026-12-19T02:00Z",
        "vivarium restore /backups --subtree /app --server zk1:2181",
      ],
      exitCodes: "0 success, 1 restore failed, 2 invalid arguments, 3 data directory in use, 10 storage error",
      page: "operations/backup",
    })
    .handler(async () => (await import("../commands/backup/restore-command.ts")).restoreCommand);
}

/** Declares a command that groups subcommands for one kind of data file. Returns a function that declares one of them. */
function defineFileCommands(root: LazyCommand, group: string, summary: string, example: string) {
  const parent = root
    .command(group)
    .summary(summary)
    .description(`${summary} written by Vivarium or Apache ZooKeeper.`)
    .epilog({
      examples: [`vivarium ${group} ${example}`],
      exitCodes: `see vivarium ${group} <command> --help`,
      page: "operations/files",
    });
  return (name: string, description: string, example: string, load: () => Promise<Handler>, exitCodes?: string) =>
    parent
      .command(name)
      .description(description)
      .epilog({
        examples: [`vivarium ${group} ${name} ${example}`],
        exitCodes: exitCodes ?? DEFAULT_EXIT_CODES,
        page: "operations/files",
      })
      .handler(load);
}

const filterOptions = () => [
  pathOption(),
  new Option("--session <id>", "Include only this session, such as 0x1000001c6e30001"),
  new Option("--op <name>", "Include only this operation, such as create, setData, delete or multi"),
  new Option("--from <point>", `Start at ${POINT}`),
  new Option("--to <point>", "Stop at this zxid, time or age"),
  jsonLinesOption(),
];

function defineLogCommand(root: LazyCommand): void {
  const define = defineFileCommands(root, "log", "Inspect, verify and repair transaction logs", "dump data");
  const reading = () => import("../commands/files/log-command.ts");
  const repairing = () => import("../commands/files/log-repair.ts");
  const history = () => import("../commands/files/log-history.ts");
  const logs = ["<file|dir...>", "Log files, data directories or their version-2 directories"] as const;
  const directory = ["<dir>", "Data directory or its version-2 directory"] as const;

  define("dump", "List transactions", "data --path /app --op setData", async () => (await reading()).dumpLog)
    .argument(...logs)
    .addOptions(...filterOptions());
  define("grep", "List the transactions that match a pattern", "-i lock data", async () => (await reading()).grepLog)
    .argument("<pattern>", "Regular expression, matched against each line of log dump")
    .argument(...logs)
    .option("-i, --ignore-case", "Match case-insensitively")
    .addOptions(...filterOptions());
  define("follow", "Print new transactions until Ctrl-C", "data --path /app", async () => (await reading()).tailLog)
    .argument(...directory)
    .addOptions(...filterOptions());
  define(
    "verify",
    "Check for corruption, gaps and digest mismatches",
    "data",
    async () => (await import("../commands/files/log-verify.ts")).verifyLogCommand,
    VERIFY_EXIT_CODES,
  )
    .argument(...logs)
    .option("--data-dir <dir>", "Directory with the snapshots, if the server has a separate dataLogDir")
    .addOption(jsonLinesOption());
  define(
    "repair",
    "Truncate a log at the first damaged record",
    "data/version-2/log.21 --yes",
    async () => (await repairing()).repairLog,
    "0 repaired or already intact, 1 nothing was changed, 2 invalid arguments",
  )
    .argument("<file>", "Log file")
    .option("--yes", "Replace the file and keep a copy of the original; without this option, only show what is lost")
    .option("--out <file>", "Write the repaired log to this file and leave the original unchanged")
    .option("--fix-checksums", "Keep transactions with a wrong checksum, like zkTxnLogToolkit -r; they may be corrupt")
    .option("--data-dir <dir>", "Directory with the snapshots, if an ensemble member has a separate dataLogDir");
  define(
    "chop",
    "Copy a log up to and including a transaction",
    "data/version-2/log.21 0x25",
    async () => (await repairing()).chopLog,
    "0 success, 1 transaction not found or file unreadable, 2 invalid arguments",
  )
    .argument("<file>", "Log file")
    .argument("<zxid>", "Last transaction to copy")
    .option("--out <file>", "Output file (default: FILE.chopped-ZXID)");
  define(
    "history",
    "List the changes to a znode, but not to its descendants",
    "/app/config data",
    async () => (await history()).showHistory,
  )
    .argument("<path>", "Znode path")
    .argument(...directory)
    .addOptions(logDirOption(), jsonLinesOption());
  define(
    "diff",
    "Compare a subtree at two points in time",
    "/app data --from 2026-12-19T03:00Z",
    async () => (await history()).diffHistory,
  )
    .argument("<path>", "Root of the subtree")
    .argument(...directory)
    .requiredOption("--from <point>", `Earlier point: ${POINT} (required)`)
    .option("--to <point>", "Later point (default: the end of the log)")
    .addOptions(logDirOption(), jsonLinesOption());
  define(
    "undo",
    "Revert a subtree to an earlier point in time",
    "/app data --to 0x1a0000002f --server zk1:2181",
    async () => (await history()).undoChanges,
    "0 success, 1 failure, 2 invalid arguments",
  )
    .argument("<path>", "Root of the subtree")
    .argument(...directory)
    .requiredOption("--to <point>", `Point to revert to: ${POINT} (required)`)
    .option(SERVER_FLAGS, "Apply the changes to this ensemble; without this option, print the old subtree as JSON")
    .option("--yes", "Do not ask for confirmation")
    .option("--another-ensemble", "Allow logs that were written by a different ensemble")
    .addOptions(
      rootOption(),
      partialOption(),
      sequenceOption(),
      logDirOption(),
      explicitAuthFileOption(),
      ...identityOptions(),
    );
}

function defineSnapshotCommand(root: LazyCommand): void {
  const define = defineFileCommands(root, "snapshot", "Inspect, verify and compare snapshots", "info data");
  const handlers = () => import("../commands/files/snapshot-command.ts");
  const description = "Snapshot file, or a data directory to use its newest snapshot";
  const snapshot = ["<file|dir>", description] as const;

  define("info", "Show size, znode count, zxid and digest", "data", async () => (await handlers()).showSnapshotInfo)
    .argument(...snapshot)
    .addOption(jsonLinesOption());
  define(
    "verify",
    "Check checksums and digests",
    "data",
    async () => (await import("../commands/files/snapshot-verify.ts")).verifySnapshotCommand,
    VERIFY_EXIT_CODES,
  )
    .argument("<file|dir...>", "Snapshot files, or data directories to check all their snapshots")
    .addOptions(logDirOption(), jsonLinesOption());
  define("tree", "List znodes with their data", "data --path /app", async () => (await handlers()).listSnapshot)
    .argument(...snapshot)
    .option("-l, --long", "Also show versions, zxids, times, owners and ACLs")
    .addOptions(pathOption(), jsonLinesOption());
  define(
    "summary",
    "Show znode count and data size per subtree",
    "data --depth 2 --sort bytes",
    async () => (await handlers()).summarizeSnapshot,
  )
    .argument(...snapshot)
    .addOptions(
      pathOption(),
      integerOption("--depth <n>", "Number of levels to show", 0, 1000).default(1),
      new Option("--sort <order>", "Sort by path, or largest first")
        .choices(["path", "nodes", "bytes"])
        .default("path"),
      jsonLinesOption(),
    );
  define(
    "diff",
    "Compare two snapshots (+ added, - removed, ~ changed)",
    "data/version-2/snapshot.f data",
    async () => (await handlers()).diffSnapshots,
    "0 no differences, 1 differences or unreadable files, 2 invalid arguments",
  )
    .argument("<left>", description)
    .argument("<right>", description)
    .option("--stat", "Also compare versions, zxids and times")
    .addOptions(pathOption(), jsonLinesOption());
  define(
    "export",
    "Export znodes as JSON or YAML for the import, plan and apply commands of vivarium shell",
    "data --path /app > app.json",
    async () => (await handlers()).exportSnapshot,
  )
    .argument("<file|dir>", "Snapshot file, or a data directory to include the later writes in its log")
    .addOptions(pathOption(), logDirOption())
    .option("-y, --yaml", "Write YAML instead of JSON");
}
