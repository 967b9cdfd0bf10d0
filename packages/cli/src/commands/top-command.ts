// `vivarium top`: the admin command of that name, as tables.

import { AdminServer, BackupError } from "@vivarium/server/internal/backup";
import { pathText } from "@vivarium/server/internal/data-files";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError } from "../command-line.ts";
import { ExitCode } from "../exit-code.ts";
import type { Terminal } from "../terminal.ts";
import { readAuth } from "./auth-file.ts";
import { tableText } from "./members/table-text.ts";

/** The server judges these. */
const parameters: readonly OptionSpec[] = [
  { name: "seconds", value: "N", doc: "For how long it looks (default 5, up to 60)" },
  { name: "depth", value: "N", doc: "Deeper paths count for their ancestor at this depth (default 2)" },
  { name: "rows", value: "N", doc: "How many paths and clients are told (default 10)" },
  { name: "by", value: "WHAT", doc: "requests (default), reads, writes or bytes" },
];

const options: readonly OptionSpec[] = [
  ...parameters,
  {
    name: "auth-file",
    value: "FILE",
    doc: "A file with USER:PASSWORD of an administrator (or VIVARIUM_AUTH=...)",
  },
  { name: "json", doc: "The result as JSON, in counts for the whole time" },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Tells which subtrees and which clients keep a server busy, from a sample of its next requests.

  vivarium top http://HOST:8080 [options]     its admin server (admin.enableServer=true)

${optionsHelp(options)}
`;

type Rows = readonly { name: string; reads: number; writes: number; bytes: number }[];

export async function topCommand({
  words,
  terminal,
}: {
  words: readonly string[];
  terminal: Terminal;
}): Promise<ExitCode> {
  const plan = await planOf({ name: "top", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  try {
    const top = await plan.server.json<{ seconds: number; paths: Rows; clients: Rows }>(`top?${plan.query}`);
    if (top === null)
      throw new BackupError(`${plan.server.url} has no command top`, "Name the admin server of a Vivarium.");
    const { seconds, paths, clients } = top;
    terminal.print(
      plan.asJson
        ? `${JSON.stringify({ seconds, paths, clients })}\n`
        : `${table("path", paths, seconds)}\n${table("client", clients, seconds)}`,
    );
    return ExitCode.ok;
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    terminal.complain(`vivarium top: ${error.message}\n`);
    return ExitCode.unexpected;
  }
}

function readPlan(line: CommandLine) {
  const [url = "", ...others] = line.operands;
  if (!/^https?:/.test(url) || !URL.canParse(url) || others.length > 0)
    throw new UsageError("name one admin server, such as http://zk1:8080.");
  const given = parameters.flatMap(({ name }) => line.values(name).map((value) => [name, value]));
  const auth = readAuth(line.value("auth-file"));
  const server = new AdminServer(url, auth === undefined ? null : `digest ${auth}`);
  return { server, query: new URLSearchParams(Object.fromEntries(given)), asJson: line.has("json") };
}

function table(of: string, rows: Rows, seconds: number): string {
  const cells = rows.map(({ name, reads, writes, bytes }) => [
    ...[reads, writes, bytes].map((count) => Math.ceil(count / seconds)),
    name.split(" ").map(pathText).join(" "),
  ]);
  return tableText(["reads/s", "writes/s", "bytes/s", of], cells);
}
