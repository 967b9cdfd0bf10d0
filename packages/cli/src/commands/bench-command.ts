import { parseConnectString } from "@vivarium/client/internal";
import { errorMessage } from "@vivarium/core/base";
import { NodeNetwork } from "@vivarium/core/runtime";
import { type CommandLine, type Invocation, UsageError } from "../command-line.ts";
import { ExitCode } from "../exit-code.ts";
import {
  type Address,
  type BenchmarkResult,
  runWorkloads,
  type Settings,
  type Workload,
  workloads,
} from "../load-generator/index.ts";
import { ProgressLine } from "../progress-line.ts";
import { DUPLICATE_SIGNAL_MS } from "../stop-signals.ts";
import { formatTable } from "../table.ts";
import { readConnectString } from "./client-options.ts";

interface Plan {
  readonly hosts: readonly Address[];
  readonly root: string;
  readonly workloads: readonly Workload[];
  readonly settings: Settings;
  readonly asJson: boolean;
}

/**
 * `vivarium bench`: runs the workloads of `npm run bench` against any ZooKeeper ensemble. All nodes are created under
 * one temporary root, which is deleted at the end, even after an error or Ctrl-C.
 */
export async function benchCommand({ line, terminal }: Invocation): Promise<ExitCode> {
  const { hosts, root, settings, asJson, ...plan } = readPlan(line);
  const progress = new ProgressLine(terminal);
  const notes = new Set<string>();
  const stop = new AbortController();
  let firstSignalMs: number | undefined;
  const unsubscribe = terminal.onStopSignal(() => {
    const nowMs = terminal.nowMs();
    if (firstSignalMs === undefined) {
      firstSignalMs = nowMs;
      progress.note(`stopping and deleting ${root}; press Ctrl-C again to skip the cleanup`);
      stop.abort(new Error("interrupted"));
    } else if (nowMs - firstSignalMs >= DUPLICATE_SIGNAL_MS) terminal.exit(ExitCode.unexpected);
  });
  const results: BenchmarkResult[] = [];
  let failure: unknown;
  try {
    await runWorkloads({
      network: new NodeNetwork(),
      hosts,
      root,
      settings,
      signal: stop.signal,
      workloads: plan.workloads,
      onProgress: ({ name }, activity, fraction) => progress.step(`${name}: ${activity}`, fraction),
      onWarning: (warning) => void notes.add(warning),
      onResults: (_, workloadResults) => void results.push(...workloadResults),
    });
  } catch (error) {
    failure = error;
  } finally {
    unsubscribe();
  }
  progress.clear();
  if (results.length > 0) {
    const report = { hosts, settings, results, notes: [...notes] };
    terminal.print(asJson ? `${JSON.stringify(report, null, 2)}\n` : reportText(results, report.notes));
  }
  if (failure === undefined) return ExitCode.ok;
  terminal.printError(`vivarium bench: ${errorMessage(failure)}\n`);
  return ExitCode.unexpected;
}

function readPlan(line: CommandLine): Plan {
  const { hosts, chroot } = targetOf(readConnectString(line));
  return {
    hosts,
    // The root is unique, so that several benchmarks can run at once.
    root: `${chroot}/vivarium-bench-${globalThis.crypto.randomUUID().slice(0, 8)}`,
    workloads: selectWorkloads(line.value("only")),
    settings: {
      seconds: line.number("seconds"),
      readPercent: line.number("read-percent"),
      connections: line.number("connections"),
      window: line.number("window"),
      sizeBytes: line.number("size"),
      sessions: line.number("sessions"),
      children: line.number("children"),
    },
    asJson: line.has("json"),
  };
}

function reportText(results: readonly BenchmarkResult[], notes: readonly string[]): string {
  const format = (value: number) => (value < 10 ? value.toFixed(2) : Math.round(value).toLocaleString("en-US"));
  const rows = results.map(({ title, value, unit }) => [title, format(value), unit]);
  return formatTable(rows, ["left", "right", "left"]) + notes.map((note) => `Note: ${note}.\n`).join("");
}

function targetOf(connectString: string): { hosts: readonly Address[]; chroot: string } {
  try {
    const { hosts, srvName, chroot } = parseConnectString(connectString);
    if (srvName !== undefined)
      throw new UsageError("dns-srv:// is not supported by this command; use host:port,host:port.");
    return { hosts, chroot };
  } catch (error) {
    throw error instanceof UsageError ? error : new UsageError(errorMessage(error));
  }
}

function selectWorkloads(only: string | undefined): readonly Workload[] {
  if (only === undefined) return workloads;
  return only.split(",").map((name) => {
    const workload = workloads.find((candidate) => candidate.name === name);
    if (workload !== undefined) return workload;
    const names = workloads.map((candidate) => candidate.name).join(", ");
    throw new UsageError(`unknown workload ${name}. The workloads are: ${names}.`);
  });
}
