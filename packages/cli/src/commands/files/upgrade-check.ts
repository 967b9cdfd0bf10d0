import { basename, dirname } from "node:path";
import { zxidText } from "@vivarium/server/internal/data-files";
import { type CommandLine, type Invocation, UsageError } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { type Finding, findingText, plural } from "../doctor/finding.ts";
import { checkData } from "../migration/check-data.ts";
import { dataFiles } from "./log-history.ts";
import { jsonLine } from "./output.ts";

/**
 * `vivarium upgrade-check`: checks whether Vivarium can load a data directory, and lists the settings that it requires.
 */
export async function upgradeCheckCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const [dataPath = ""] = line.operands;
  const files = await dataFiles(dataPath, line.value("log-dir"));
  const [dataDir, dataLogDir] = [parentOfVersionDirectory(files.snapshots), parentOfVersionDirectory(files.logs)];
  const config = { dataDir, dataLogDir, extendedTypesEnabled: true, emulate353TtlNodes: false };
  const { data, findings, requirements } = await checkData(config, Number.POSITIVE_INFINITY);
  if (data === null || findings.length > 0) return refuse(findings, line, terminal);
  const { znodes, zxid } = data;
  const needs = requirements.map(({ text }) => text);
  if (line.has("json"))
    terminal.print(jsonLine({ canUpgrade: true, znodes, zxid: zxidText(zxid), needs, findings: [] }));
  else {
    terminal.print(`Vivarium can use this data: ${plural(znodes, "node")} up to transaction ${zxidText(zxid)}.\n`);
    for (const need of needs) terminal.print(`It needs ${need}\n`);
  }
  return ExitCode.ok;
}

/**
 * Returns the data directory that contains a version-2 directory.
 * @throws UsageError if `directory` is not named version-2
 */
function parentOfVersionDirectory(directory: string): string {
  if (basename(directory) === "version-2") return dirname(directory);
  throw new UsageError(
    `${directory} has no version-2 subdirectory, so it is not a data directory of ZooKeeper 3.0 or later.`,
  );
}

function refuse(findings: readonly Finding[], line: CommandLine, terminal: Terminal): ExitCode {
  if (line.has("json")) terminal.print(jsonLine({ canUpgrade: false, findings }));
  else terminal.print(`${findings.map(findingText).join("\n")}\nVivarium cannot use this data in its current state.\n`);
  return ExitCode.unexpected;
}
