// `vivarium status`: whether the server of a configuration serves, in the words of zkServer.sh, which scripts look for.

import { fourLetterWord } from "@vivarium/client";
import { type CommandLine, optionsHelp, planOf } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { identityOptions, readIdentity } from "../identity-options.ts";
import { reachableAt } from "../reachable-at.ts";
import { serverIn } from "./server-process.ts";
import { configOf, refuse, serviceOptions } from "./service-command.ts";

const help = `Tells whether the server of this machine serves, and as what. It ends with 0 if it does.

  vivarium status [zoo.cfg] [options of vivarium start]

A server that has only a secureClientPort is asked by TLS, with the options of the shell:

${optionsHelp(identityOptions)}
`;

export async function statusCommand({
  words,
  terminal,
}: {
  words: readonly string[];
  terminal: Terminal;
}): Promise<ExitCode> {
  const readPlan = async (line: CommandLine) => ({ line, identity: await readIdentity(line) });
  const plan = await planOf(
    { name: "status", words, options: [...serviceOptions, ...identityOptions], help, readPlan },
    terminal,
  );
  if (typeof plan === "number") return plan;
  try {
    const { config } = await configOf(plan.line);
    const isSecure = config.clientPort === undefined;
    const host = (isSecure ? config.secureClientPortAddress : config.clientPortAddress) ?? "";
    const address = reachableAt({ host, port: config.clientPort ?? config.secureClientPort ?? 0 });
    const tls = isSecure ? (plan.identity.tls ?? {}) : undefined;
    const answer = await fourLetterWord(address, "srvr", { tls }).catch((error: Error) => error.message);
    const mode = /^Mode: .*/m.exec(answer)?.[0];
    terminal.print(`${mode ?? (await whyNot(config.dataDir, answer.trim()))}\n`);
    return mode === undefined ? ExitCode.unexpected : ExitCode.ok;
  } catch (error) {
    return refuse("status", error, terminal);
  }
}

async function whyNot(dataDir: string, answer: string): Promise<string> {
  const pid = await serverIn(dataDir);
  if (pid === undefined) return "Error contacting service. It is probably not running.";
  return `Error contacting service. It runs as process ${pid}, and may be starting or have no leader: ${answer}`;
}
