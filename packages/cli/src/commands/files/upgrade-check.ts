/** `vivarium upgrade-check`: whether a server of Vivarium can go on with the data of another one, and what it needs for that. */
import { basename, dirname } from "node:path";
import { zxidText } from "@vivarium/server/internal/data-files";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { type Finding, findingText, plural } from "../doctor/finding.ts";
import { checkData } from "../migration/check-data.ts";
import { dataFiles } from "./past-tools.ts";
import { jsonLine, refusing, type ToolCommandOptions } from "./tool.ts";

const options: readonly OptionSpec[] = [
  { name: "log-dir", value: "DIR", doc: "Where the logs are, if dataLogDir says another place" },
  { name: "json", doc: "The result as JSON" },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Reads the data of a ZooKeeper server, Apache's or ours, as a server of Vivarium does when it starts. It changes nothing.

  vivarium upgrade-check DIR [options]

${optionsHelp(options)}

It ends with 0 when the data can be taken over, and with 1 when not. docs/migrate.md tells how an ensemble changes over.
`;

export async function upgradeCheckCommand({ words, terminal }: ToolCommandOptions): Promise<ExitCode> {
  const line = await planOf({ name: "upgrade-check", words, options, help, readPlan: (read) => read }, terminal);
  if (typeof line === "number") return line;
  return refusing("upgrade-check", terminal, () => check(line, terminal));
}

async function check(line: CommandLine, terminal: Terminal): Promise<ExitCode> {
  const [place] = line.operands;
  if (place === undefined) throw new UsageError("name the data directory.");
  const files = await dataFiles(place, line.value("log-dir"));
  const [dataDir, dataLogDir] = [homeOf(files.snapshots), homeOf(files.logs)];
  const config = { dataDir, dataLogDir, extendedTypesEnabled: true, emulate353TtlNodes: false };
  const { data, findings, requirements } = await checkData(config, Number.POSITIVE_INFINITY);
  if (data === null || findings.length > 0) return refuse(findings, line, terminal);
  const { znodes, zxid } = data;
  const needs = requirements.map(({ text }) => text);
  if (line.has("json"))
    terminal.print(jsonLine({ canUpgrade: true, znodes, zxid: zxidText(zxid), needs, findings: [] }));
  else {
    terminal.print(
      `Vivarium can go on with this data: ${plural(znodes, "node")} up to transaction ${zxidText(zxid)}.\n`,
    );
    for (const need of needs) terminal.print(`It needs ${need}\n`);
  }
  return ExitCode.ok;
}

/** @throws UsageError */
function homeOf(directory: string): string {
  if (basename(directory) === "version-2") return dirname(directory);
  throw new UsageError(`${directory} has no version-2 in it, as data directories have since ZooKeeper 3.0.`);
}

function refuse(findings: readonly Finding[], line: CommandLine, terminal: Terminal): ExitCode {
  if (line.has("json")) terminal.print(jsonLine({ canUpgrade: false, findings }));
  else terminal.print(`${findings.map(findingText).join("\n")}\nVivarium cannot go on with this data as it is.\n`);
  return ExitCode.unexpected;
}
