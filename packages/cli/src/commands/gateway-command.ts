// `vivarium gateway HOSTS`: ZooKeeper over HTTP, in front of any ensemble, until a signal ends it.

import { formatHostAndPort } from "@vivarium/core/protocol";
import { createLogger, MemoryBudget, NodeMemoryGauge, splitMemory, textFormat } from "@vivarium/core/runtime";
import { openGateway } from "@vivarium/gateway";
import { formatProblem, parseConfig } from "@vivarium/server/internal/config";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError } from "../command-line.ts";
import { ExitCode } from "../exit-code.ts";
import type { Terminal } from "../terminal.ts";
import { gatewayOptionsOf } from "./gateway-options.ts";
import { identityOptions, readIdentity } from "./identity-options.ts";
import { readSettings } from "./server-command.ts";
import { describeFailure } from "./start-failure.ts";

/** That of the REST interface in Apache ZooKeeper's contrib directory, whose programs then need no change. */
const DEFAULT_PORT = 9998;

const options: readonly OptionSpec[] = [
  { name: "port", value: "N", doc: `Port for HTTP (default ${DEFAULT_PORT}); 0 takes any free one` },
  { name: "host", value: "H", doc: "Address to listen on (default 127.0.0.1, only for this machine)" },
  { name: "console", value: "off|read|write", doc: "What people may do on the page at /console/ (default read)" },
  {
    name: "ensemble",
    value: "NAME[=URL]",
    multiple: true,
    doc: "What the page calls this ensemble; with the URL of its gateway, another one",
  },
  { name: "allow-origin", value: "URL", multiple: true, doc: "A site whose pages may use it from a browser" },
  { name: "admin", value: "URL", doc: "A server's admin commands, http://host:8080/commands, which end sessions" },
  {
    name: "set",
    value: "name=value",
    multiple: true,
    doc: "Any setting gateway.*, ssl.* for HTTPS, jute.maxbuffer or memoryLimit",
  },
  ...identityOptions,
  { name: "help", short: "h", doc: "This text" },
];

const help = `Serves ZooKeeper by HTTP: nodes as addresses, changes as live events.

  vivarium gateway host:port,host:port/chroot [options]

${optionsHelp(options)}

  curl http://127.0.0.1:${DEFAULT_PORT}/v1/children/     for programs
  http://127.0.0.1:${DEFAULT_PORT}/                      for people

docs/http.md in this package tells the rest; /v1/openapi.json lists all there is.
`;

export async function gatewayCommand(given: {
  readonly words: readonly string[];
  readonly terminal: Terminal;
}): Promise<ExitCode> {
  const { words, terminal } = given;
  const plan = await planOf({ name: "gateway", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  const line = textFormat({ colour: terminal.colours, stacks: false });
  const logger = createLogger({ level: "info", now: Date.now, write: (record) => terminal.complain(line(record)) });
  try {
    const { overrides, ...servers } = plan;
    const { config, warnings } = parseConfig({ overrides });
    for (const problem of warnings) logger.warn(formatProblem(problem));
    if (config.gatewayPassesAddresses)
      throw new UsageError("gateway.passAddresses needs the gateway in a server's process: vivarium server --http.");
    const port = config.gatewayPort ?? DEFAULT_PORT;
    const budget = new MemoryBudget(splitMemory(config, new NodeMemoryGauge().totalBytes).bufferBytes);
    const gateway = await openGateway({ ...(await gatewayOptionsOf(config, logger)), ...servers, port, budget });
    terminal.print(`${config.gatewayHttps ? "https" : "http"}://${formatHostAndPort(gateway)}/\n`);
    await new Promise<void>((resolve) => {
      const forget = terminal.onStopSignal(() => {
        forget();
        resolve();
      });
    });
    await gateway.close();
    return ExitCode.ok;
  } catch (error) {
    const { exitCode, lines } = describeFailure(error);
    for (const one of lines) terminal.complain(`vivarium gateway: ${one}\n`);
    return exitCode;
  }
}

/** Options that are short for a setting. */
const SETTINGS = {
  port: "gateway.port",
  host: "gateway.address",
  console: "gateway.console",
  ensemble: "gateway.ensembles",
  "allow-origin": "gateway.allowedOrigins",
};

async function readPlan(line: CommandLine) {
  const [connectString, further] = line.operands;
  if (connectString === undefined) throw new UsageError("which servers? Write vivarium gateway host:port.");
  if (further !== undefined) throw new UsageError(`what is ${further}? Servers are separated by commas.`);
  const short = Object.entries(SETTINGS)
    .filter(([option]) => line.has(option))
    .map(([option, name]) => ({ name, value: line.values(option).join(","), option: `--${option}` }));
  return {
    connectString,
    client: await readIdentity(line),
    admin: line.value("admin")?.replace(/\/$/, ""),
    overrides: [...readSettings(line.values("set")), ...short],
  };
}
