import { readFile } from "node:fs/promises";
import { connect, type EnsembleConfig } from "@vivarium/client";
import { errorMessage } from "@vivarium/core/base";
import { createLogger, textFormat } from "@vivarium/core/runtime";
import { type Gateway, openGateway } from "@vivarium/gateway";
import type { ServerConfig } from "@vivarium/server/internal/config";
import { loadConfig } from "@vivarium/server/internal/startup";
import { COMMAND_CLIENT_OPTIONS } from "../../command-client.ts";
import type { Terminal } from "../../terminal.ts";
import { gatewayOptionsOf } from "../gateway/gateway-options.ts";
import { readSettings } from "../server/server-command.ts";
import { httpRow } from "../server/startup-banner.ts";
import type { RunAdminCommand } from "./admin-channel.ts";
import type { EnsembleDirectory } from "./ensemble-directory.ts";

export interface EnsembleConsoleOptions {
  readonly directory: EnsembleDirectory;
  /** The connect string of the current members. */
  hosts(): Promise<string>;
  /** `name=value` settings, including `gateway.port`. */
  readonly settings: readonly string[];
  readonly admin: RunAdminCommand;
  readonly terminal: Terminal;
}

const LOOPBACK_HOSTS = ["127.0.0.1", "::1", "localhost"];
const TRANSFER_TIMEOUT_MS = 10_000;

/**
 * Starts the gateway and console of `vivarium ensemble` in the supervising process, so that they survive the loss of
 * any server. Callers keep their own identity. The exception is a leadership transfer, which changes neither data nor
 * membership: a gateway on the loopback interface performs it as the superuser.
 *
 * @returns the gateway and its row for the startup banner, or undefined if it failed to start
 */
export async function openEnsembleConsole(
  options: EnsembleConsoleOptions,
): Promise<{ gateway: Gateway; row: [string, string] } | undefined> {
  const { directory, settings, admin, terminal } = options;
  const format = textFormat({ colour: terminal.colours, stacks: false });
  const logger = createLogger({ level: "warn", now: Date.now, write: (record) => terminal.printError(format(record)) });
  try {
    const [file] = (await directory.files()).values();
    const { config } = await loadConfig({ file, overrides: readSettings(settings) });
    const gateway = await openGateway({
      ...(await gatewayOptionsOf(config, logger)),
      port: config.gatewayPort ?? 0,
      connectString: await options.hosts(),
      client: { trackConfig: true, backoff: { maxMs: 1000 } },
      admin,
      transferLeadership: allowsAnonymousTransfer(config)
        ? (request) => transferLeadership(options, request)
        : undefined,
    });
    return { gateway, row: httpRow(config, gateway.port) };
  } catch (error) {
    const advice = "syscall" in Object(error) ? "choose another port with --http" : "check the settings";
    logger.error(`the console did not start: ${advice}. The servers are not affected`, {
      problem: errorMessage(error),
    });
    return undefined;
  }
}

/** Whether the console is writable and only this machine can reach it. A proxy makes a loopback port reachable. */
export function allowsAnonymousTransfer({ gatewayConsole, gatewayHost, gatewayProxies }: ServerConfig): boolean {
  return gatewayConsole === "write" && LOOPBACK_HOSTS.includes(gatewayHost) && gatewayProxies.length === 0;
}

async function transferLeadership(
  { directory, hosts }: EnsembleConsoleOptions,
  request: { leader: number; fromConfig?: number },
): Promise<EnsembleConfig> {
  const auth = [{ scheme: "digest", auth: (await readFile(directory.superUserFile, "utf8")).trim() }];
  const timeouts = { connectTimeoutMs: TRANSFER_TIMEOUT_MS, requestTimeoutMs: TRANSFER_TIMEOUT_MS };
  const zk = await connect(await hosts(), { ...COMMAND_CLIENT_OPTIONS, ...timeouts, auth });
  try {
    return await zk.reconfig(request);
  } finally {
    void zk.close();
  }
}
