import { readdirSync } from "node:fs";
import process from "node:process";
import { MEMORY_KINDS } from "@vivarium/core/base";
import { Role } from "@vivarium/core/protocol";
import { maxOpenFiles } from "@vivarium/core/runtime";
import { limitInBytes, splitMemory, writeLimitBytesOf } from "../memory/index.ts";
import { clientCapacityOf } from "../service/index.ts";
import { counter, distribution, gauge, labeledBy, type MetricDefinition, type MetricSource } from "./metric.ts";

/** Process metrics. With `metricsProvider.exportJvmInfo`, the Prometheus endpoint adds runtime metrics. */
export const processMetrics: readonly MetricDefinition[] = [
  gauge("uptime", "ms", "Time since this server last started serving clients.", ({ server }) => {
    return server === null ? undefined : server.clock.monotonicMs() - server.startedMs;
  }),
  distribution("jvm_pause_time_ms", "ms", "Duration of process pauses; requires `jvm.pause.monitor`.", "pauses"),
  gauge(
    "open_file_descriptor_count",
    "files",
    "Open files and sockets; -1 if the operating system does not report them.",
    openFiles,
  ),
  gauge("max_file_descriptor_count", "files", "Files and sockets that this process may open.", maxOpenFiles),
  gauge("resident_memory_bytes", "bytes", "Resident memory of this process.", residentBytes),
  gauge(
    "memory_limit_bytes",
    "bytes",
    "Memory limit of this process (`memoryLimit`). The tree stops growing earlier, at `memory_data_limit_bytes`.",
    (context) => {
      const { server } = context;
      const limit = server === null ? Infinity : limitInBytes(server.config.memoryLimit, server.memory.totalBytes);
      return limit === Infinity ? undefined : limit;
    },
  ),
  gauge(
    "memory_data_limit_bytes",
    "bytes",
    "Memory use, excluding the memory budget, above which writes that grow the tree are refused.",
    ({ server }) =>
      server === null ? undefined : finite(splitMemory(server.config, server.memory.totalBytes).dataBytes),
  ),
  gauge(
    "memory_write_limit_bytes",
    "bytes",
    "The value of `resident_memory_bytes` above which this server, as a leader, would now refuse writes that grow the tree.",
    ({ server }) => (server === null ? undefined : finite(writeLimitBytesOf(server))),
  ),
  gauge(
    "memory_budget_limit_bytes",
    "bytes",
    "The limit of the memory budget: `bufferMemoryLimit`, plus what it may borrow from the tree now.",
    ({ server }) => finite(server?.listener.memoryBudget.limitBytes ?? Infinity),
  ),
  ...MEMORY_KINDS.flatMap((kind) => [
    gauge(
      `memory_budget_${kind}_bytes`,
      "bytes",
      `Buffers in the memory budget's category \`${kind}\`.`,
      ({ server }) => server?.listener.memoryBudget.usedBytesOf(kind),
    ),
    counter(
      `memory_budget_${kind}_shed_count`,
      "consumers",
      `Consumers in the category \`${kind}\` that were disconnected because the memory budget was exhausted.`,
      ({ server }) => server?.listener.memoryBudget.shedCountOf(kind),
    ),
  ]),
  labeledBy("limit").gauge(
    "client_load_bytes",
    "bytes",
    "What this member's connections and watches would need on other members: of the memory budget (`budget`), and of the heap's share for watches (`heap`).",
    (source) => capacityOf(source)?.load,
  ),
  labeledBy("limit").gauge(
    "client_headroom_bytes",
    "bytes",
    "What this member has left for the clients of other members, up to 90% of that limit. 0 on an observer without clients.",
    (source) => capacityOf(source)?.headroom,
  ),
  gauge(
    "wall_time_ms",
    "ms",
    "Unix time by this machine's clock. All servers of an ensemble should report about the same value.",
    ({ server }) => {
      return server === null ? undefined : server.clock.wallMs();
    },
  ),
];

function capacityOf({ server, ensemble }: MetricSource): ReturnType<typeof clientCapacityOf> | undefined {
  if (server === null || ensemble === undefined) return undefined;
  return clientCapacityOf(server, ensemble.membership.self.role === Role.observer);
}

function finite(bytes: number): number | undefined {
  return Number.isFinite(bytes) ? bytes : undefined;
}

/** The number of open file descriptors; -1 if the operating system does not report it. */
function openFiles(): number {
  try {
    return readdirSync("/proc/self/fd").length;
  } catch {
    // This platform has no /proc.
    return -1;
  }
}

function residentBytes(): number {
  return process.memoryUsage.rss();
}
