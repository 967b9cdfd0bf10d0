import { escapeControls } from "@vivarium/core/base";
import { zxidHex } from "@vivarium/core/protocol";
import { collectMetrics, type Metric } from "../metric-tables/index.ts";
import type { Distribution } from "../metrics/index.ts";
import { FULL_VERSION, type ServerStatus } from "../service/index.ts";
import type { FourLetterWordContext } from "./context.ts";
import { formatDouble, toLong } from "./java-numbers.ts";

/** One line of output: a metric, or one statistic of a summary. */
export interface MonitorLine {
  readonly name: string;
  readonly value: string | number;
  /** Whether the value is printed as a Java double. */
  readonly isFraction: boolean;
}

/**
 * The `mntr` command: prints one metric per line as `zk_<name>\t<value>`, using Apache ZooKeeper's names. A summary
 * takes several lines. The metrics are defined in ../metrics.
 */
export function monitor(context: FourLetterWordContext): string {
  let text = "";
  for (const { name, value, isFraction } of monitorLines(context)) {
    text += `zk_${name}\t${isFraction ? formatDouble(value as number) : value}\n`;
  }
  return text;
}

export function* monitorLines(status: ServerStatus): Generator<MonitorLine, void, void> {
  yield textLine("version", FULL_VERSION);
  yield textLine("server_state", status.serverState);
  const { ensemble, server } = status;
  // A member that is serving has finished election and synchronization, so it is in the broadcast phase.
  const peerState = ensemble && server && PEER_STATES[status.serverState as keyof typeof PEER_STATES];
  if (peerState) yield textLine("peer_state", `${peerState} - broadcast`);
  const metrics = [...collectMetrics(status)].sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind));
  for (const metric of metrics) yield* linesOf(metric);
  if (ensemble?.unreachedVoters !== undefined) yield long("unreached_voters", ensemble.unreachedVoters.length);
  if (ensemble && status.config.reconfigEnabled)
    yield textLine("stored_config_version", `0x${zxidHex(ensemble.storedConfigVersion)}`);
  const { clusterId } = status;
  if (clusterId === null) return;
  yield textLine("cluster_id", clusterId.id);
  yield textLine("cluster_id_state", clusterId.isConfirmed ? "confirmed" : "provisional");
}

/**
 * The output order, as in Apache ZooKeeper. Its check_zookeeper.py reads only the first 2048 bytes and expects the
 * gauges there.
 */
const KINDS = ["gauge", "counter", "summary"];

const textLine = (name: string, value: string): MonitorLine => ({ name, value, isFraction: false });
const long = (name: string, value: number): MonitorLine => ({ name, value: toLong(value), isFraction: false });
const double = (name: string, value: number): MonitorLine => ({ name, value, isFraction: true });

const PEER_STATES = { leader: "leading", follower: "following", observer: "observing" } as const;

function linesOf(metric: Metric): MonitorLine[] {
  if (metric.kind === "summary") {
    return metric.samples.flatMap(({ key, value }) => summaryLines(nameOf(metric, key), value, metric.isDetailed));
  }
  const line = metric.isFraction ? double : long;
  return metric.samples.map(({ key, value }) => line(nameOf(metric, key), value));
}

function nameOf({ name }: Metric, key: string | undefined): string {
  return key === undefined ? name : `${escapeControls(key)}_${name}`;
}

const PERCENTILES = { p50: 0.5, p95: 0.95, p99: 0.99, p999: 0.999 };

function summaryLines(name: string, value: Distribution, isDetailed: boolean): MonitorLine[] {
  const lines = [
    double(`avg_${name}`, value.average),
    long(`min_${name}`, value.min),
    long(`max_${name}`, value.max),
    long(`cnt_${name}`, value.count),
    long(`sum_${name}`, value.total),
  ];
  if (!isDetailed) return lines;
  return [
    ...lines,
    ...Object.entries(PERCENTILES).map(([part, share]) => long(`${part}_${name}`, value.quantile(share))),
  ];
}
