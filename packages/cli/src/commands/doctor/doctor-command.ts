/** `vivarium doctor`: what is wrong with an ensemble, a configuration or a data directory, what shows it, and what to do. */
import { readdir, stat } from "node:fs/promises";
import { type ClientOptions, fourLetterWord, parseConnectString } from "@vivarium/client";
import { formatHostAndPort } from "@vivarium/core/protocol";
import { isEveryAddress, NodeDisk } from "@vivarium/core/runtime";
import { versionDirectory } from "@vivarium/server/internal/data-files";
import { DataDirectories } from "@vivarium/server/internal/storage";
import { type CommandLine, type OptionSpec, optionsHelp, planOf, UsageError, wholeNumber } from "../../command-line.ts";
import { ExitCode } from "../../exit-code.ts";
import type { Terminal } from "../../terminal.ts";
import { refusing } from "../files/tool.ts";
import { identityOptions, readIdentity } from "../identity-options.ts";
import { compareConfigs, examineConfig, type NamedConfig } from "./examine-config.ts";
import { examineEnsemble } from "./examine-ensemble.ts";
import { examineFiles } from "./examine-files.ts";
import { type Diagnosis, diagnosisOf, findingText, plural } from "./finding.ts";
import { examineStoredPasswords } from "./session-passwords.ts";

const options: readonly OptionSpec[] = [
  ...identityOptions,
  { name: "nodes", value: "N", doc: "How many nodes of a live tree are looked at (default 100000)" },
  { name: "timeout", value: "MS", doc: "How long to wait for an answer (default 10000)" },
  { name: "json", doc: "The result as JSON" },
  { name: "help", short: "h", doc: "This text" },
];

const help = `Finds out what is wrong, and tells the cause, what shows it, and what to do. It changes nothing.

  vivarium doctor HOSTS        an ensemble that runs, Vivarium's or Apache's: host:port,host:port
  vivarium doctor zoo.cfg ...  configuration files and the data that they speak of; several are compared
  vivarium doctor DIR          a data directory

${optionsHelp(options)}

Exit codes: 0 healthy, 1 damage or another problem was found, 2 invalid arguments, 5 nothing was found but the data could
not be checked. docs/doctor.md lists the findings.
`;

export interface DoctorCommandOptions {
  readonly words: readonly string[];
  readonly terminal: Terminal;
}

interface Place {
  readonly kind: "servers" | "configuration" | "directory";
  readonly place: string;
}

interface Plan {
  readonly places: readonly Place[];
  readonly identity: ClientOptions;
  readonly timeoutMs: number;
  readonly mostNodes: number;
  readonly asJson: boolean;
}

export async function doctorCommand({ words, terminal }: DoctorCommandOptions): Promise<ExitCode> {
  const plan = await planOf({ name: "doctor", words, options, help, readPlan }, terminal);
  if (typeof plan === "number") return plan;
  return refusing("doctor", terminal, async () => tell(await examine(plan), plan, terminal));
}

function tell(diagnosis: Diagnosis, plan: Plan, terminal: Terminal): ExitCode {
  const { findings, notes, unchecked = [], advisories = [] } = diagnosis;
  if (plan.asJson) terminal.print(`${JSON.stringify(diagnosis, null, 2)}\n`);
  else {
    terminal.print([...findings, ...advisories].map(findingText).join("\n"));
    if (findings.length > 0) terminal.print(`\n${plural(findings.length, "trouble")}.\n`);
    else if (unchecked.length === 0) {
      terminal.print(advisories.length === 0 ? "Nothing is wrong.\n" : "\nNothing is wrong with the data.\n");
    }
    if (unchecked.length > 0) {
      terminal.print(`The doctor could not check everything:\n${unchecked.map((line) => `  ${line}\n`).join("")}`);
    }
    for (const note of notes) terminal.complain(`${note}\n`);
  }
  if (findings.length > 0) return ExitCode.unexpected;
  return unchecked.length > 0 ? ExitCode.couldNotCheck : ExitCode.ok;
}

async function readPlan(line: CommandLine): Promise<Plan> {
  if (line.operands.length === 0) throw new UsageError("name the servers, a zoo.cfg or a data directory.");
  return {
    places: await Promise.all(line.operands.map(placeOf)),
    identity: await readIdentity(line),
    timeoutMs: wholeNumber(line, { name: "timeout", from: 1, to: 3_600_000, otherwise: 10_000 }),
    mostNodes: wholeNumber(line, { name: "nodes", from: 0, to: 1_000_000_000, otherwise: 100_000 }),
    asJson: line.has("json"),
  };
}

/** @throws UsageError */
async function placeOf(word: string): Promise<Place> {
  const found = await stat(word).catch(() => undefined);
  if (found === undefined) return { kind: "servers", place: hostsOf(word) };
  if (found.isFile()) return { kind: "configuration", place: word };
  // If the directory cannot be read, the examination reports that it could not be checked.
  const place = (await versionDirectory(new NodeDisk(), word).catch(() => undefined)) ?? word;
  const isData = await readdir(place).then(
    (names) =>
      names.length === 0 ||
      names.some((name) => /^(log\.|snapshot\.|myid|vivarium\.watermark$|repair$|\w+Epoch$)/.test(name)),
    () => true,
  );
  if (!isData) throw new UsageError(`${word} has neither snapshots nor logs. Name a server's dataDir, or its zoo.cfg.`);
  return { kind: "directory", place };
}

async function examine(plan: Plan): Promise<Diagnosis> {
  const parts: Diagnosis[] = [];
  const configs: NamedConfig[] = [];
  for (const { kind, place } of plan.places) {
    if (kind === "servers") parts.push(await examineEnsemble({ ...plan, hosts: place }));
    else if (kind === "directory")
      parts.push(
        await examineFiles({ snapshots: place, logs: place, isPurged: undefined }),
        await examineStoredPasswords(place),
      );
    else {
      const { config, ...diagnosis } = await examineConfig(
        place,
        plan.places.filter((one) => one.kind === kind).length > 1,
      );
      parts.push(diagnosis);
      if (config === undefined) continue;
      configs.push({ file: place, config });
      parts.push(await examineStoredPasswords(new DataDirectories(config).snapshots, config));
      parts.push(await examineServerOf({ file: place, config }, plan));
    }
  }
  return diagnosisOf([...parts, { findings: compareConfigs(configs), notes: [] }]);
}

/** With the data that it speaks of, and the server if it runs. */
async function examineServerOf({ file, config }: NamedConfig, plan: Plan): Promise<Diagnosis> {
  const { snapshots, logs } = new DataDirectories(config);
  const isPurged = config.autopurgePurgeIntervalHours > 0;
  const files = await examineFiles({
    snapshots,
    logs,
    isPurged,
    maxBufferBytes: config.maxBufferBytes,
    trustEmptySnapshot: config.snapshotTrustEmpty,
  });
  const { clientPort, clientPortAddress: address } = config;
  const own = config.membership.members.find(({ id }) => id === config.id)?.client;
  const port = own?.port ?? clientPort;
  if (port === undefined) return files;
  const host = own?.host ?? address;
  const hosts = formatHostAndPort({ host: host === undefined || isEveryAddress(host) ? "127.0.0.1" : host, port });
  const isThere = await fourLetterWord(hosts, "srvr", plan).then(
    () => true,
    () => false,
  );
  if (isThere) return diagnosisOf([files, await examineEnsemble({ ...plan, hosts })]);
  return { ...files, notes: [...files.notes, `${file}: no server answers at ${hosts}, so only files were looked at.`] };
}

/** @throws UsageError when it can be neither a file nor hosts */
function hostsOf(place: string): string {
  try {
    parseConnectString(place);
  } catch (error) {
    throw new UsageError(`${place} is no file, no directory, and no list of servers: ${(error as Error).message}.`);
  }
  if (!/^[^/]*:\d+/.test(place)) throw new UsageError(`there is no ${place}. A server is written host:port.`);
  return place;
}
