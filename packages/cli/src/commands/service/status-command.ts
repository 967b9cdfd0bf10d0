import { fourLetterWord } from "@vivarium/client";
import type { Invocation } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import { readIdentity } from "../client-options.ts";
import { reachableAt } from "../server/local-address.ts";
import { serverPidFor } from "./server-process.ts";
import { configOf, reportFailure } from "./service-command.ts";

/**
 * `vivarium status`: reports whether the local server is serving. It uses zkServer.sh's wording, which scripts parse.
 */
export async function statusCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const identity = await readIdentity(line);
  try {
    const { config } = await configOf(line);
    const isSecure = config.clientPort === undefined;
    const host = (isSecure ? config.secureClientPortAddress : config.clientPortAddress) ?? "";
    const address = reachableAt({ host, port: config.clientPort ?? config.secureClientPort ?? 0 });
    const tls = isSecure ? (identity.tls ?? {}) : undefined;
    const response = await fourLetterWord(address, "srvr", { tls }).catch((error: Error) => error.message);
    const mode = /^Mode: .*/m.exec(response)?.[0];
    terminal.print(`${mode ?? (await explainNotServing(config.dataDir, response.trim()))}\n`);
    return mode === undefined ? ExitCode.unexpected : ExitCode.ok;
  } catch (error) {
    return reportFailure("status", error, terminal);
  }
}

async function explainNotServing(dataDir: string, response: string): Promise<string> {
  const pid = await serverPidFor(dataDir);
  if (pid === undefined) return "Error contacting service. It is probably not running.";
  return `Error contacting service. It is running as process ${pid}, but may be starting or have no leader: ${response}`;
}
