import { AdminClient, BackupError } from "@vivarium/server/internal/backup";
import { pathText } from "@vivarium/server/internal/data-files";
import type { CommandLine, Invocation } from "../command-line.ts";
import { ExitCode } from "../exit-code.ts";
import { tableText } from "../table.ts";
import { readAdminUrl } from "./admin-url.ts";
import { readAdminIdentity } from "./client-options.ts";

/** These options are forwarded as query parameters, and the server validates them. */
const PARAMETERS = ["seconds", "depth", "rows", "by"];

type Rows = readonly { name: string; reads: number; writes: number; bytes: number }[];

/** `vivarium top`: runs the admin command `top`, and prints the result as tables. */
export async function topCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const plan = await readPlan(line);
  try {
    const top = await plan.server.json<{ seconds: number; paths: Rows; clients: Rows }>(`top?${plan.query}`);
    if (top === null)
      throw new BackupError(
        `${plan.server.url} does not support the top command`,
        "Pass the URL of a Vivarium admin server.",
      );
    const { seconds, paths, clients } = top;
    terminal.print(
      plan.asJson
        ? `${JSON.stringify({ seconds, paths, clients })}\n`
        : `${table("path", paths, seconds)}\n${table("client", clients, seconds)}`,
    );
    return ExitCode.ok;
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    terminal.printError(`vivarium top: ${error.message}\n`);
    return ExitCode.unexpected;
  }
}

async function readPlan(line: CommandLine) {
  const url = readAdminUrl(line.operands[0] ?? "");
  const parameters = PARAMETERS.flatMap((name) => line.values(name).map((value) => [name, value]));
  const server = new AdminClient(url, await readAdminIdentity(line, [url]));
  return { server, query: new URLSearchParams(Object.fromEntries(parameters)), asJson: line.has("json") };
}

function table(nameColumn: string, rows: Rows, seconds: number): string {
  const cells = rows.map(({ name, reads, writes, bytes }) => [
    ...[reads, writes, bytes].map((count) => Math.ceil(count / seconds)),
    name.split(" ").map(pathText).join(" "),
  ]);
  return tableText(["reads/s", "writes/s", "bytes/s", nameColumn], cells);
}
