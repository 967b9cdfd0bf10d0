import { logLevels } from "@vivarium/core/runtime";
import { Option } from "commander";
import { integerOption, type LazyCommand, repeatableOption } from "../command-line.ts";
import type { StartServer } from "../commands/server/server-command.ts";
import { explicitAuthFileOption, identityOptions, serverOption } from "./shared-options.ts";

const serverSettings = () => [
  new Option("--port <port>", "Client port (clientPort); 0 picks a free port"),
  new Option("--host <address>", "Address to listen on (clientPortAddress)"),
  new Option("--data-dir <dir>", "Data directory (dataDir)"),
  new Option("--http <port>", "Also serve the HTTP gateway on this port (gateway.port)"),
  repeatableOption("--set <name=value>", "Override a zoo.cfg setting or a zookeeper.* property"),
  new Option("--log-level <level>", "Log level, instead of $ZOO_LOG_LEVEL").choices(logLevels).default("info"),
  new Option("--log-format <format>", "Log format, instead of $ZOO_LOG_FORMAT")
    .choices(["text", "json"])
    .default("text"),
  new Option("--log-file <file>", "Write the log to this file"),
  integerOption("--log-max-mb <n>", "Rotate the log file at this size in MiB", 1, 1_000_000).default(64),
  integerOption("--log-max-files <n>", "Number of rotated log files to keep", 1, 1000).default(10),
];

const START_FAILURES =
  "2 invalid arguments or configuration, 3 data directory missing or in use, 10 transaction log or snapshot error, 14 cannot listen on the election port, 75 disk full";

const ZK_SERVER_VARIABLES = `
Environment variables, as for zkServer.sh:
  ZOOCFGDIR, ZOOCFG          Directory and name of the configuration file
  ZOO_LOG_DIR, ZOO_LOG_FILE  Directory and name of the log file (default: dataDir/vivarium.log)
  ZOOPIDFILE                 PID file (default: dataDir/zookeeper_server.pid)`;

/** Declares the commands that run servers. */
export function defineServerCommands(root: LazyCommand, startServer: StartServer): void {
  root.commandsGroup("Run servers:");
  root
    .command("server")
    .summary("Run a server in the foreground")
    .description(
      `Run a ZooKeeper server in the foreground. Without a configuration file, it listens on 127.0.0.1:2181 and stores its data in ./data.

Options override the configuration file. The server also reads -D properties from JVMFLAGS and SERVER_JVMFLAGS, which may be set in zookeeper-env.sh or java.env next to the file.

SIGTERM or SIGINT stops the server gracefully. A second signal stops it immediately. SIGQUIT logs a diagnostic report.

I/O threads, ClickHouse Keeper's operations, OTLP export and the parameters of the adaptive failure detectors are experimental: a minor release can change them.`,
    )
    .argument("[zoo.cfg]", "Configuration file")
    // The handler rejects extra arguments itself, with a hint for Apache's `PORT DATADIR` form.
    .allowExcessArguments()
    .addOptions(...serverSettings())
    .option("--config-check", "Validate the configuration and exit")
    .option("--until-input-ends", "Stop when standard input closes, for example when the parent process exits")
    .option("--help-settings", "List all settings with their defaults")
    .epilog({
      examples: ["vivarium server --port 2182 --data-dir /tmp/zk", "vivarium server zoo.cfg --set tickTime=1000"],
      exitCodes: `0 clean shutdown, 1 port in use or unexpected error, ${START_FAILURES}`,
      page: "operations/server",
    })
    .handler(async () => {
      const { serverCommand } = await import("../commands/server/server-command.ts");
      return (invocation) => serverCommand(invocation, startServer);
    });
  defineServiceCommands(root);
  defineEnsembleCommand(root);
  defineGatewayCommand(root);
}

function defineServiceCommands(root: LazyCommand): void {
  const define = (name: string, summary: string, details: string, exitCodes: string) =>
    root
      .command(name)
      .summary(summary)
      .description(`${summary}, like zkServer.sh ${name}. ${details}`)
      .argument("[zoo.cfg]", "Configuration file")
      .addOptions(...serverSettings())
      .addHelpText("after", ZK_SERVER_VARIABLES)
      .epilog({ examples: [`vivarium ${name} zoo.cfg`], exitCodes, page: "operations/deploy" });
  const load = async () => (await import("../commands/service/service-command.ts")).serviceCommand;
  define(
    "start",
    "Start a server in the background",
    "The command returns when the server has loaded its data and is listening.",
    `0 started, 1 already running or failed to start, ${START_FAILURES}`,
  ).handler(load);
  define(
    "stop",
    "Stop a background server",
    "The command returns when the process has exited. Pass the same configuration as for vivarium start.",
    "0 stopped or not running, 1 failed to stop, 2 invalid arguments or configuration",
  ).handler(load);
  define(
    "restart",
    "Restart a background server",
    "If the configuration is invalid, the server keeps running.",
    `0 restarted, 1 failed to stop or start, ${START_FAILURES}`,
  ).handler(load);
  define(
    "status",
    "Show the state of the local server",
    "Pass the same configuration as for vivarium start. If the server has only a secureClientPort, the command uses the TLS options, or else the zookeeper.ssl properties in CLIENT_JVMFLAGS, or else the server's own stores.",
    "0 serving, 1 not serving, 2 invalid arguments or configuration",
  )
    .addOptions(explicitAuthFileOption(), ...identityOptions())
    .handler(async () => (await import("../commands/service/status-command.ts")).statusCommand);
}

function defineEnsembleCommand(root: LazyCommand): void {
  const load = async () => (await import("../commands/local-ensemble/ensemble-command.ts")).ensembleCommand;
  const dataDir = () =>
    new Option("--data-dir <dir>", "Parent directory of the servers' data directories").default("data/ensemble");
  const ensemble = root
    .command("ensemble")
    .summary("Run a local ensemble for development and testing")
    .description(
      "Run an ensemble on this machine, for development and testing. Each server is a separate process and is restarted if it exits, so you can kill one to watch a failover. Ctrl-C stops all servers. The next run reuses their data and membership.\n\nThe web console is at http://127.0.0.1:9998/, and the admin servers use the ports from 8080. With another --port, both use free ports.",
    )
    .addOptions(
      integerOption("--servers <n>", "Number of voting servers, 1 to 9", 1, 9).default(3),
      integerOption("--observers <n>", "Number of observers", 0, 9).default(0),
      integerOption(
        "--port <port>",
        "Client port of the first server; the others use the following ports",
        1,
        60_000,
      ).default(2181),
      integerOption("--http <port>", "Port of the web console and the REST API; 0 picks a free port", 0, 65_535),
      dataDir(),
      repeatableOption("--set <name=value>", "Override a zoo.cfg setting on all servers, or a gateway.* setting"),
    )
    .epilog({
      examples: ["vivarium ensemble --servers 5", "vivarium ensemble add   # in another terminal"],
      exitCodes: "0 clean shutdown, 2 invalid arguments. If a server cannot start, its exit code is returned",
    })
    .handler(load);
  const exitCodes = "0 success, 1 the change failed or the ensemble is not running, 2 invalid arguments";
  ensemble
    .command("add")
    .description("Add a server to the running local ensemble")
    .addOption(dataDir())
    .epilog({ examples: ["vivarium ensemble add"], exitCodes })
    .handler(load);
  ensemble
    .command("remove")
    .description("Remove a server from the running local ensemble and delete its data")
    .argument("<id>", "Server ID")
    .addOption(dataDir())
    .option("--yes", "Proceed even if the ensemble could not tolerate a failure afterwards")
    .epilog({ examples: ["vivarium ensemble remove 3"], exitCodes })
    .handler(load);
}

function defineGatewayCommand(root: LazyCommand): void {
  root
    .command("gateway")
    .summary("Run the HTTP gateway and web console")
    .description(
      "Run the REST API and the web console in front of a Vivarium or Apache ZooKeeper ensemble. The console is at /console/, and the API is described at /v1/openapi.json.",
    )
    .argument("[hosts]", "Same as --server")
    .addOption(serverOption())
    .option("--port <port>", "HTTP port; 0 picks a free port (default: 9998)")
    .option("--host <address>", "Address to listen on (default: 127.0.0.1)")
    .option("--console <mode>", "Web console access: off, read or write (default: read)")
    .addOptions(
      repeatableOption(
        "--ensemble <name[=url]>",
        "NAME labels this ensemble in the console; NAME=URL adds another ensemble's gateway",
      ),
      repeatableOption("--allow-origin <url>", "Allow cross-origin (CORS) requests from this origin"),
      new Option(
        "--admin <url>",
        "Admin server URL, which the console needs to close client sessions, such as http://zk1:8080/commands",
      ),
      repeatableOption("--set <name=value>", "Set gateway.*, ssl.* (for HTTPS), jute.maxbuffer or memoryLimit"),
      explicitAuthFileOption(),
      ...identityOptions(),
    )
    .epilog({
      examples: ["vivarium gateway --server zk1:2181,zk2:2181/app", "curl http://127.0.0.1:9998/v1/children/"],
      exitCodes: "0 clean shutdown, 1 failure, 2 invalid arguments or settings",
      page: "guide/rest-api",
    })
    .handler(async () => (await import("../commands/gateway/gateway-command.ts")).gatewayCommand);
}
