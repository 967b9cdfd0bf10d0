import { InvalidArgumentError, Option } from "commander";
import { integerOption, type LazyCommand, repeatableOption } from "../command-line.ts";
import type { Workload } from "../load-generator/index.ts";
import { MIGRATION_CHECKS } from "./migration-checks.ts";
import {
  adminIdentityOptions,
  authFileOption,
  explicitAuthFileOption,
  identityOptions,
  ignoreOption,
  jsonOption,
  newHistoryOptions,
  serverOption,
  timeoutOption,
} from "./shared-options.ts";
import { defineTenantCommands } from "./tenant-commands.ts";

/**
 * Declares the commands that administer an ensemble.
 *
 * @param workloads listed in the help of `vivarium bench`
 */
export function defineAdminCommands(root: LazyCommand, workloads: readonly Workload[]): void {
  root.commandsGroup("Administer an ensemble:");
  // Declared only for the help and for completion: `run` passes the arguments to the shell without parsing them.
  root
    .command("shell")
    .summary("Read and change znodes, interactively or from a script")
    .argument("[hosts]")
    .argument("[command...]")
    .addOptions(serverOption(), jsonOption(), explicitAuthFileOption(), ...identityOptions());
  defineMemberCommand(root);
  defineTenantCommands(root);
  defineAclCommand(root);
  root
    .command("hash-password")
    .summary("Hash a password for a JAAS file")
    .description(
      "Read a password from standard input, and print a hashed entry for the Server section of a JAAS file. The entry works only with SCRAM-SHA-256. DIGEST-MD5, which Apache ZooKeeper's clients use, needs the plain-text password.",
    )
    .argument("<user>", "User name")
    .epilog({
      examples: ["vivarium hash-password alice < password.txt"],
      exitCodes: "0 success, 2 invalid arguments or empty password",
      page: "operations/authentication",
    })
    .handler(async () => (await import("../commands/hash-password-command.ts")).hashPasswordCommand);
  defineMigrateCommands(root);
  root.commandsGroup("Diagnose and recover:");
  defineDiagnosticCommands(root);
  defineBenchCommand(root, workloads);
  defineRecoveryCommands(root);
}

function defineMemberCommand(root: LazyCommand): void {
  const member = root
    .command("member")
    .summary("List and change the members of an ensemble")
    .description("List and change the members of a running Vivarium or Apache ZooKeeper ensemble.")
    .configureHelp({ showGlobalOptions: true })
    .addOptions(
      serverOption(),
      authFileOption("a user who may change the membership"),
      timeoutOption(10_000),
      new Option("--yes", "Make a change even if the ensemble could not tolerate a failure afterwards"),
      ignoreOption(["quorum"]),
      jsonOption(),
      ...identityOptions(),
    )
    .epilog({
      examples: ["vivarium member list --server zk1:2181,zk2:2181"],
      exitCodes: "0 success, 1 a member is not serving or the change was refused, 2 invalid arguments",
      page: "operations/membership",
    });
  const define = (name: string, description: string, example: string, outcomes = "0 success, 1 change refused") =>
    member
      .command(name)
      .description(description)
      .epilog({
        examples: [`vivarium member ${name} ${example}`],
        exitCodes: `${outcomes}, 2 invalid arguments`,
        page: "operations/membership",
      })
      .handler(async () => (await import("../commands/members/member-command.ts")).memberCommand);
  define(
    "list",
    "Show each member's role, state, lag and latency",
    "--server zk1:2181",
    "0 all members are serving, 1 a member is not serving or was not found",
  );
  define("add", "Add a server that was started with joinExistingCluster=true", "'4=zk4:2888:3888;2181' --when-ready")
    .argument("<server>", "Server line as in zoo.cfg: 'ID=host:quorumPort:electionPort;clientPort'")
    .option("--observer", "Add the server as an observer")
    .option("--when-ready", "Wait until the server has caught up with the leader before adding it")
    .addOption(integerOption("--within <seconds>", "Timeout for --when-ready", 1, 1_000_000).default(3600));
  define("remove", "Remove a member; its process keeps running", "3").argument("<id>", "Server ID");
  define("promote", "Turn an observer into a voting member", "4").argument("<id>", "Server ID");
  define("demote", "Turn a voting member into an observer", "4").argument("<id>", "Server ID");
  define("move-leader", "Transfer leadership without an election", "3").argument(
    "[id]",
    "Server ID of the new leader (default: the most up-to-date voting member)",
  );
}

function defineAclCommand(root: LazyCommand): void {
  const load = async () => (await import("../commands/acl/acl-command.ts")).aclCommand;
  const epilog = (...examples: string[]) => ({
    examples,
    exitCodes: "0 success, 1 request failed, 2 invalid arguments",
    page: "operations/authorization",
  });
  const [check, upload] = ["vivarium acl check sasl:alice /app", "vivarium acl load roles.json --auth-file super.txt"];
  const acl = root
    .command("acl")
    .summary("Explain permissions and load roles")
    .description("Explain a user's permissions on a znode, and load the roles for role-based access control.")
    .configureHelp({ showGlobalOptions: true })
    .addOptions(
      serverOption(),
      authFileOption("the superuser"),
      timeoutOption(10_000),
      jsonOption(),
      ...identityOptions(),
    )
    .epilog(epilog(check, upload));
  acl
    .command("check")
    .description("Show a user's permissions on a znode, and the ACL entries and roles that grant them")
    .argument("<user>", "Identity such as sasl:alice or token:groups=dev; a bare name matches sasl, digest and token")
    .argument("<path>", "Znode path")
    .addOption(repeatableOption("--id <id>", "Additional identity of the user, such as ip:10.0.0.7"))
    .option("--roles <file>", "Use the roles in this file instead of the ensemble's roles")
    .epilog(epilog(check))
    .handler(load);
  acl
    .command("load")
    .description("Replace the ensemble's roles with those in a file")
    .argument("<file>", "JSON file with roles")
    .epilog(epilog(upload))
    .handler(load);
}

function defineMigrateCommands(root: LazyCommand): void {
  root
    .command("migrate")
    .summary("Switch a server from Apache ZooKeeper to Vivarium, or back")
    .description(
      `Replace the Apache ZooKeeper server on this machine with Vivarium while the ensemble keeps serving.

The command first checks the configuration, the data and the other members, and changes nothing if a check fails. Every Apache ZooKeeper member must run 3.9 or later. It then stops the old server and starts the new one on the same data directory.

It rolls back to the old server if the new one does not catch up in time or its data differs from the leader's. Ctrl-C and SIGTERM also roll back. SIGHUP is ignored.`,
    )
    .argument("<zoo.cfg>", "Configuration file of the server")
    .option("--apache <command>", 'Command that controls Apache ZooKeeper; {} is replaced with "start" or "stop"')
    .option("--vivarium <command>", "Command that controls Vivarium (default: run it as a background process)")
    .option("--back", "Migrate from Vivarium to Apache ZooKeeper")
    .option("--check", "Only run the checks")
    .option("--yes", "Confirm that a standalone server is unavailable during the switch")
    .addOptions(
      ignoreOption(MIGRATION_CHECKS),
      repeatableOption(
        "--set <name=value>",
        "Setting that is not in zoo.cfg, such as a -D option in Apache ZooKeeper's start script",
      ),
      integerOption("--within <seconds>", "Time allowed for the new server to catch up", 1, 1_000_000).default(600),
      timeoutOption(5000),
      explicitAuthFileOption(),
      ...identityOptions(),
    )
    .epilog({
      examples: [
        "vivarium migrate zoo.cfg --check",
        "vivarium migrate zoo.cfg --apache 'bin/zkServer.sh {}'",
        "vivarium migrate zoo.cfg --apache 'systemctl {} zookeeper' --vivarium 'systemctl {} vivarium'",
      ],
      exitCodes: "0 migrated or all checks passed, 1 a check or the migration failed, 2 invalid arguments",
      page: "operations/migrate",
    })
    .handler(async () => (await import("../commands/migration/migrate-command.ts")).migrateCommand);
  root
    .command("upgrade-check")
    .summary("Check whether Vivarium can load a data directory")
    .description(
      "Check whether Vivarium can load a Vivarium or Apache ZooKeeper data directory, and list the settings that the data requires. Nothing is changed.",
    )
    .argument("<dir>", "Data directory")
    .option("--log-dir <dir>", "Transaction log directory, if the server has a separate dataLogDir")
    .addOption(jsonOption())
    .epilog({
      examples: ["vivarium upgrade-check /var/lib/zookeeper"],
      exitCodes: "0 the data can be used, 1 it cannot, 2 invalid arguments",
      page: "operations/migrate",
    })
    .handler(async () => (await import("../commands/files/upgrade-check.ts")).upgradeCheckCommand);
}

function defineDiagnosticCommands(root: LazyCommand): void {
  root
    .command("doctor")
    .summary("Diagnose an ensemble, a configuration or a data directory")
    .description(
      "Diagnose a running Vivarium or Apache ZooKeeper ensemble, configuration files or data directories. Each finding has a cause, evidence and a suggested fix. Nothing is changed.",
    )
    .argument(
      "[target...]",
      "host:port list, zoo.cfg or data directory; several zoo.cfg files are also compared (default: --server)",
    )
    .addOptions(
      serverOption(),
      integerOption("--nodes <n>", "Maximum number of znodes to scan on a live ensemble", 0, 1e9).default(100_000),
      timeoutOption(10_000, 3_600_000),
      jsonOption(),
      authFileOption("a user who may read the whole tree"),
      ...identityOptions(),
    )
    .epilog({
      examples: ["vivarium doctor --server zk1:2181,zk2:2181", "vivarium doctor zoo.cfg"],
      exitCodes: "0 healthy, 1 problems found, 2 invalid arguments, 5 no problems found but some checks could not run",
      page: "operations/doctor",
    })
    .handler(async () => (await import("../commands/doctor/doctor-command.ts")).doctorCommand);
  root
    .command("top")
    .summary("Show the busiest paths, clients and tenants")
    .description(
      "Sample the requests of Vivarium servers, and show the subtrees, clients and tenants that cause the most load.",
    )
    .argument("<url...>", "URL of each server's admin port (requires admin.enableServer=true)")
    .option("--seconds <n>", "Sampling time, at most 60 (default: 5)")
    .option("--depth <n>", "Group paths at this depth (default: 2)")
    .option("--rows <n>", "Number of paths, clients and tenants to show (default: 10)")
    .option("--by <metric>", "Sort by requests, reads, writes or bytes (default: requests)")
    .addOptions(authFileOption("the superuser"), ...adminIdentityOptions())
    .option("--json", "Print JSON, with totals instead of per-second rates")
    .epilog({
      examples: ["vivarium top http://zk1:8080 http://zk2:8080 --by writes --auth-file super.txt"],
      exitCodes: "0 success, 1 request failed, 2 invalid arguments",
      page: "operations/monitoring",
    })
    .handler(async () => (await import("../commands/top-command.ts")).topCommand);
  root
    .command("close-session")
    .summary("Close a client's session and release its locks")
    .description(
      "Close a session, whichever server it is connected to. Its ephemeral nodes are deleted, and the client sees its session expire.",
    )
    .argument("<url>", "URL of the admin server of any Vivarium member (requires admin.enableServer=true)")
    .argument("<session>", "Session ID, such as the ephemeralOwner that the shell's stat prints")
    .addOptions(authFileOption("the superuser"), ...adminIdentityOptions())
    .epilog({
      examples: ["vivarium close-session http://zk1:8080 0x1000a3c5f2b0000 --auth-file super.txt"],
      exitCodes: "0 success, 1 no such session or request failed, 2 invalid arguments",
      page: "operations/monitoring",
    })
    .handler(async () => (await import("../commands/close-session-command.ts")).closeSessionCommand);
}

function parseSeconds(text: string): number {
  const seconds = Number(text);
  if (seconds >= 0.1 && seconds <= 3600) return seconds;
  throw new InvalidArgumentError("Expected a number from 0.1 to 3600.");
}

/** The largest value of `bench --size`. A request, including its path, must stay below the default `jute.maxbuffer`. */
const MAX_VALUE_BYTES = 1_048_000;

function defineBenchCommand(root: LazyCommand, workloads: readonly Workload[]): void {
  root
    .command("bench")
    .summary("Measure throughput and latency")
    .description(
      `Generate load on a Vivarium or Apache ZooKeeper ensemble, and measure throughput and latency. All test data is created under one temporary znode, which is deleted at the end, even after Ctrl-C.

For many sessions, raise the server's maxClientCnxns (60 per address by default). The load generator uses a lot of CPU, so do not run it next to latency-sensitive services.`,
    )
    .argument("[hosts]", "Same as --server")
    .addOptions(
      serverOption(),
      new Option("--only <names>", "Comma-separated workloads to run (default: all)"),
      new Option("--seconds <n>", "Duration of each measurement, after a warm-up").argParser(parseSeconds).default(2),
      integerOption("--read-percent <n>", "Percentage of reads in the mixed workload", 0, 100).default(67),
      integerOption("--connections <n>", "Number of connections that send requests", 1, 10_000).default(50),
      integerOption("--window <n>", "Requests in flight per connection", 1, 10_000).default(20),
      integerOption("--size <bytes>", "Size of each znode's data", 0, MAX_VALUE_BYTES).default(1024),
      // The default is below maxClientCnxns (60), to leave connections for the control sessions.
      integerOption("--sessions <n>", "Sessions for the watches, sessions, storm and expiry workloads", 1, 1e6).default(
        50,
      ),
      integerOption("--children <n>", "Largest number of child znodes in the children workload", 10, 1e6).default(
        10_000,
      ),
      jsonOption(),
    )
    .addHelpText(
      "after",
      `\nWorkloads:\n${workloads.map(({ name, description }) => `  ${name.padEnd(12)} ${description}`).join("\n")}`,
    )
    .epilog({
      examples: ["vivarium bench --server zk1:2181,zk2:2181/scratch --only reads,writes"],
      exitCodes: "0 success, 1 failed or interrupted, 2 invalid arguments",
      page: "reference/performance",
    })
    .handler(async () => (await import("../commands/bench-command.ts")).benchCommand);
}

function defineRecoveryCommands(root: LazyCommand): void {
  const yes = "Make the change; without this option, only describe it";
  const exitCodes = "0 success, 1 nothing was changed, 2 invalid arguments, 3 data directory missing or in use";
  root
    .command("repair")
    .summary("Replace a member's data with a copy from the leader")
    .description(
      "Replace the data of a stopped member with a copy from the leader, and keep its old files. Use this when vivarium doctor has compared the members and this one's data is wrong, when the ensemble rejects the member, or when automatic repair is disabled or has reached its limit.",
    )
    .argument("<zoo.cfg>", "Configuration file of the stopped member")
    .option("--yes", yes)
    .option("--undo", "Cancel an unfinished repair and restore the member's old files from the quarantine directory")
    .option("--accept-data", "After a deliberate rollback of all servers, keep the files and give up the later writes")
    .option("--allow-vote", "Let a member that may have lost writes vote without the missing voters. It may be running")
    .epilog({
      examples: ["vivarium repair zoo.cfg --yes", "vivarium repair zoo.cfg --accept-data"],
      exitCodes,
      page: "operations/repair",
    })
    .handler(async () => (await import("../commands/members/repair-command.ts")).repairCommand);
  root
    .command("recover")
    .summary("Force a new single-server cluster after permanent quorum loss")
    .description(
      "Force a new single-server cluster from a surviving member's data after permanent quorum loss. This raises the epoch, generates a new cluster ID and expires the old sessions. Existing logs and snapshots are kept, and each configuration file is backed up. If zoo.cfg no longer lists the other servers, it is left as it is, and the server becomes standalone.",
    )
    .argument("<zoo.cfg>", "Configuration file of the surviving member, which must be stopped")
    .option("--yes", yes)
    .addOptions(...newHistoryOptions())
    .epilog({ examples: ["vivarium recover zoo.cfg --yes"], exitCodes, page: "operations/disaster-recovery" })
    .handler(async () => (await import("../commands/members/recover-command.ts")).recoverCommand);
}
