import { formatHostAndPort } from "@vivarium/core/protocol";
import { createLogger, textFormat } from "@vivarium/core/runtime";
import { openGateway } from "@vivarium/gateway";
import { formatProblem, parseConfig } from "@vivarium/server/internal/config";
import { MemoryBudget, NodeMemoryGauge, splitMemory } from "@vivarium/server/internal/memory";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { surviveSignals } from "../../server-signals.ts";
import { readAdminUrl } from "../admin-url.ts";
import { readConnectString, readIdentity } from "../client-options.ts";
import { readSettings } from "../server/server-command.ts";
import { describeFailure } from "../server/start-failure.ts";
import { gatewayOptionsOf } from "./gateway-options.ts";

const DEFAULT_PORT = 9998;

/** `vivarium gateway`: runs the HTTP gateway in front of any ensemble until SIGTERM or SIGINT. */
export async function gatewayCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  surviveSignals(terminal);
  const plan = await readPlan(line);
  const format = textFormat({ colour: terminal.colours, stacks: false });
  const logger = createLogger({ level: "info", now: Date.now, write: (record) => terminal.printError(format(record)) });
  try {
    const { overrides, ...servers } = plan;
    const { config, warnings } = parseConfig({ overrides });
    for (const problem of warnings) logger.warn(formatProblem(problem));
    if (config.gatewayPassesAddresses)
      throw new UsageError(
        "gateway.passAddresses requires the gateway to run in the server's process: vivarium server --http.",
      );
    const port = config.gatewayPort ?? DEFAULT_PORT;
    const budget = new MemoryBudget(splitMemory(config, new NodeMemoryGauge().totalBytes).bufferBytes);
    const gateway = await openGateway({ ...(await gatewayOptionsOf(config, logger)), ...servers, port, budget });
    terminal.print(`${config.gatewayHttps ? "https" : "http"}://${formatHostAndPort(gateway)}/\n`);
    const { promise: stopped, resolve: stop } = Promise.withResolvers<string | undefined>();
    const unsubscribe = terminal.onStopSignal(() => stop(undefined));
    void gateway.refusal?.then(stop);
    const refusal = await stopped;
    unsubscribe();
    await gateway.close();
    if (refusal === undefined) return ExitCode.ok;
    terminal.printError(`vivarium gateway: ${refusal}\n`);
    return ExitCode.invalidInvocation;
  } catch (error) {
    const { exitCode, lines } = describeFailure(error);
    for (const message of lines) terminal.printError(`vivarium gateway: ${message}\n`);
    return exitCode;
  }
}

/** Options that are shorthand for a setting. */
const SETTINGS = {
  port: "gateway.port",
  host: "gateway.address",
  console: "gateway.console",
  ensemble: "gateway.ensembles",
  "allow-origin": "gateway.allowedOrigins",
};

async function readPlan(line: CommandLine) {
  const shorthandOverrides = Object.entries(SETTINGS)
    .filter(([option]) => line.has(option))
    .map(([option, name]) => ({ name, value: line.values(option).join(","), option: `--${option}` }));
  return {
    connectString: readConnectString(line),
    client: await readIdentity(line),
    admin: line.values("admin").map(readAdminUrl).at(-1)?.replace(/\/$/, ""),
    overrides: [...readSettings(line.values("set")), ...shorthandOverrides],
  };
}
