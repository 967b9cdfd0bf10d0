import { fraction, gauge, type MetricDefinition } from "./metric.ts";

/** The utilization of the server's threads, and the cores that more threads could use. See docs/operations/io-threads.md. */
export const cpuMetrics: readonly MetricDefinition[] = [
  fraction(
    "main_thread_utilization",
    "",
    "Share of the last 30 seconds, from 0 to 1, in which the main thread was busy. Busy polling does not count.",
    ({ stats }) => stats.cpu?.usage.mainUtilization,
  ),
  gauge("io_threads", "threads", "I/O threads that are running (`ioThreads`).", ({ stats }) => stats.cpu?.ioThreads),
  fraction(
    "io_thread_utilization",
    "",
    "Share of the last 30 seconds, from 0 to 1, in which the busiest I/O thread was busy.",
    ({ stats }) => stats.cpu?.usage.ioUtilization,
  ),
  fraction(
    "cpu_limit_cores",
    "cores",
    "Cores that this process may run on, or its container's CPU quota if that is lower.",
    ({ stats }) => stats.cpu?.usage.limitCores,
  ),
  fraction(
    "cpu_idle_cores",
    "cores",
    "Cores that were idle in the last 30 seconds, and that this process could have used within `cpu_limit_cores`.",
    ({ stats }) => stats.cpu?.usage.idleCores,
  ),
];
