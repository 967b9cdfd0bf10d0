/** Figures of the process. With `metricsProvider.exportJvmInfo` the Prometheus page adds those of Node.js itself. */

import { limitInBytes, MEMORY_KINDS, splitMemory } from "@vivarium/core/base";
import { maxOpenFiles } from "@vivarium/core/runtime";
import { counter, distribution, type FigureRow, gauge } from "./figure.ts";
import { openFiles, residentBytes } from "./process-figures.ts";

export const processFigures: readonly FigureRow[] = [
  gauge("uptime", "ms", "How long this term of service has lasted.", ({ server }) => {
    return server === null ? undefined : server.clock.monotonicMs() - server.startedMs;
  }),
  distribution("jvm_pause_time_ms", "ms", "How long the process stood still; only with `jvm.pause.monitor`.", "pauses"),
  gauge("open_file_descriptor_count", "files", "Open files and sockets; -1: the system does not tell.", openFiles),
  gauge("max_file_descriptor_count", "files", "Files and sockets that this process may open.", maxOpenFiles),
  gauge("resident_memory_bytes", "bytes", "Memory that this process occupies.", residentBytes),
  gauge(
    "memory_limit_bytes",
    "bytes",
    "What it may occupy (`memoryLimit`). The tree stops growing earlier, at `memory_data_limit_bytes`.",
    (context) => {
      const { server } = context;
      const limit = server === null ? Infinity : limitInBytes(server.config.memoryLimit, server.memory.totalBytes);
      return limit === Infinity ? undefined : limit;
    },
  ),
  gauge(
    "memory_data_limit_bytes",
    "bytes",
    "What it may occupy besides the memory budget before writes that make the tree grow are refused.",
    ({ server }) =>
      server === null ? undefined : finite(splitMemory(server.config, server.memory.totalBytes).dataBytes),
  ),
  gauge("memory_budget_limit_bytes", "bytes", "The limit of the memory budget (`bufferMemoryLimit`).", ({ server }) =>
    finite(server?.listener.memoryBudget.limitBytes ?? Infinity),
  ),
  ...MEMORY_KINDS.flatMap((kind) => [
    gauge(`memory_budget_${kind}_bytes`, "bytes", `Buffers charged to the memory budget: ${kind}.`, ({ server }) =>
      server?.listener.memoryBudget.usedBytesOf(kind),
    ),
    counter(
      `memory_budget_${kind}_shed_count`,
      "consumers",
      `Consumers disconnected because the memory budget was exhausted: ${kind}.`,
      ({ server }) => server?.listener.memoryBudget.shedCountOf(kind),
    ),
  ]),
  gauge(
    "wall_time_ms",
    "ms",
    "This machine's clock, since 1970: servers of one ensemble should agree.",
    ({ server }) => {
      return server === null ? undefined : server.clock.wallMs();
    },
  ),
];

function finite(bytes: number): number | undefined {
  return Number.isFinite(bytes) ? bytes : undefined;
}
