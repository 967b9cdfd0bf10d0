import { readdirSync, readFileSync } from "node:fs";
import process from "node:process";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import { writeLimitBytesOf } from "@vivarium/server/internal/memory";
import type { ServerStatus } from "@vivarium/server/internal/service";
import type { Histogram, Registry } from "prom-client";
import { labeledGauge, type MetricFamily } from "./metric-family.ts";

/**
 * The `jvm_` metrics of Apache ZooKeeper's Prometheus endpoint that have an equivalent in a Node.js process.
 * docs/operations/monitoring.md explains the mapping.
 * @param nodeMetrics a registry with the default metrics of `prom-client`
 */
export async function jvmMetrics(status: ServerStatus, nodeMetrics: Registry): Promise<MetricFamily[]> {
  return [...heap(status), ...pools(status), ...threads(), await garbageCollections(nodeMetrics)];
}

/**
 * A JVM fails when its heap is full. This process has two such limits: the resident size at which it refuses writes,
 * and V8's heap limit, at which it aborts. The metrics report the one of which the larger share is used.
 */
function heap({ server }: ServerStatus): MetricFamily[] {
  const { used_heap_size: v8Bytes, heap_size_limit: v8LimitBytes } = getHeapStatistics();
  const residentBytes = process.memoryUsage.rss();
  const limitBytes = server === null ? undefined : writeLimitBytesOf(server);
  const [used, max] =
    limitBytes !== undefined && residentBytes / limitBytes >= v8Bytes / v8LimitBytes
      ? [residentBytes, limitBytes]
      : [v8Bytes, v8LimitBytes];
  return [
    labeledGauge("jvm_memory_bytes_used", "Memory that counts towards the nearer limit.", "area", { heap: used }),
    labeledGauge(
      "jvm_memory_bytes_max",
      "The nearer of two limits: the resident size at which writes are refused, and V8's heap limit.",
      "area",
      { heap: max },
    ),
  ];
}

function pools({ server, budget }: ServerStatus): MetricFamily[] {
  const spaces = getHeapSpaceStatistics().map((space) => [`V8 ${space.space_name}`, space.space_used_size]);
  return [
    labeledGauge("jvm_memory_pool_bytes_used", "Memory of the tree, the memory budget and V8's heap spaces.", "pool", {
      ...(server !== null && { tree: server.tree.sizeBytes }),
      "memory budget": budget.usedBytes,
      ...Object.fromEntries(spaces),
    }),
    labeledGauge("jvm_buffer_pool_used_bytes", "Memory of all ArrayBuffers, including the tree.", "pool", {
      direct: process.memoryUsage().arrayBuffers,
    }),
  ];
}

function threads(): MetricFamily[] {
  const states = threadStates();
  if (states.length === 0) return [];
  // A JVM also reports a thread that waits for the disk (state D) as runnable.
  const runnable = states.filter((state) => state === "R" || state === "D").length;
  return [
    {
      name: "jvm_threads_current",
      type: "gauge",
      help: "Operating system threads of this process.",
      values: [{ value: states.length, labels: {} }],
    },
    labeledGauge("jvm_threads_state", "Operating system threads of this process, by state.", "state", {
      RUNNABLE: runnable,
      WAITING: states.length - runnable,
    }),
  ];
}

/** The state letter of each thread, as in proc(5). The list is empty on a platform without /proc. */
function threadStates(): string[] {
  try {
    return readdirSync("/proc/self/task").map((id) => {
      const stat = readFileSync(`/proc/self/task/${id}/stat`, "latin1");
      return stat.charAt(stat.lastIndexOf(")") + 2);
    });
  } catch {
    // There is no /proc, or a thread has just ended.
    return [];
  }
}

async function garbageCollections(nodeMetrics: Registry): Promise<MetricFamily> {
  const [name, source] = ["jvm_gc_collection_seconds", "nodejs_gc_duration_seconds"];
  const { values } = await (nodeMetrics.getSingleMetric(source) as Histogram<"kind">).get();
  return {
    name,
    type: "summary",
    help: "Time of V8's garbage collections since the first scrape, in seconds.",
    values: ["minor", "major", "incremental"].flatMap((gc) =>
      ["_sum", "_count"].map((suffix) => ({
        metricName: name + suffix,
        labels: { gc },
        // The histogram has no series for a kind of collection that has not run yet.
        value:
          values.find(({ metricName, labels }) => metricName === source + suffix && labels.kind === gc)?.value ?? 0,
      })),
    ),
  };
}
