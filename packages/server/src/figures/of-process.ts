/** Figures of the process. With `metricsProvider.exportJvmInfo` the Prometheus page adds those of Node.js itself. */

import { limitInBytes } from "@vivarium/foundation";
import { maxOpenFiles } from "@vivarium/runtime";
import { distribution, type FigureRow, gauge } from "./figure.ts";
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
    "What it may occupy: with more, writes are refused (`memoryLimit`).",
    (context) => {
      const { server } = context;
      const limit = server === null ? Infinity : limitInBytes(server.config.memoryLimit, server.memory.totalBytes);
      return limit === Infinity ? undefined : limit;
    },
  ),
  gauge(
    "wall_time_ms",
    "ms",
    "This machine's clock, since 1970: servers of one ensemble should agree.",
    ({ server }) => {
      return server === null ? undefined : server.clock.wallMs();
    },
  ),
];
