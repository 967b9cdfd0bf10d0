import { escapeControls } from "@vivarium/core/base";
import { figuresOf } from "../metrics/all-figures.ts";
import type { Figure } from "../metrics/figure.ts";
import type { Distribution } from "../metrics/summary.ts";
import type { ServerFacts } from "../service/server-facts.ts";
import { FULL_VERSION } from "../service/version.ts";
import { average, whole } from "./figures.ts";
import type { WordContext } from "./word-context.ts";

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
export function monitor(context: WordContext): string {
  let text = "";
  for (const { name, value, isFraction } of monitorLines(context)) {
    text += `zk_${name}\t${isFraction ? average(value as number) : value}\n`;
  }
  return text;
}

export function* monitorLines(facts: ServerFacts): Generator<MonitorLine, void, void> {
  yield word("version", FULL_VERSION);
  yield word("server_state", facts.serverState);
  const { ensemble, server } = facts;
  // A member that is serving has finished election and synchronization, so it is in the broadcast phase.
  const doing = ensemble && server && PEER_STATES[facts.serverState as keyof typeof PEER_STATES];
  if (doing) yield word("peer_state", `${doing} - broadcast`);
  const figures = [...figuresOf(facts)].sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind));
  for (const figure of figures) yield* linesOf(figure);
  const { clusterId } = facts;
  if (clusterId === null) return;
  yield word("cluster_id", clusterId.id);
  yield word("cluster_id_state", clusterId.isConfirmed ? "confirmed" : "provisional");
}

/**
 * The output order, as in Apache ZooKeeper. Its check_zookeeper.py reads only the first 2048 bytes and expects the
 * gauges there.
 */
const KINDS = ["gauge", "counter", "summary"];

const word = (name: string, value: string): MonitorLine => ({ name, value, isFraction: false });
const long = (name: string, value: number): MonitorLine => ({ name, value: whole(value), isFraction: false });
const double = (name: string, value: number): MonitorLine => ({ name, value, isFraction: true });

const PEER_STATES = { leader: "leading", follower: "following", observer: "observing" } as const;

function linesOf(figure: Figure): MonitorLine[] {
  if (figure.kind === "summary") {
    return figure.samples.flatMap(({ key, value }) => summaryLines(nameOf(figure, key), value, figure.isDetailed));
  }
  const line = figure.isFraction ? double : long;
  return figure.samples.map(({ key, value }) => line(nameOf(figure, key), value));
}

function nameOf({ name }: Figure, key: string | undefined): string {
  return key === undefined ? name : `${escapeControls(key)}_${name}`;
}

const PARTS = { p50: 0.5, p95: 0.95, p99: 0.99, p999: 0.999 };

function summaryLines(name: string, value: Distribution, isDetailed: boolean): MonitorLine[] {
  const lines = [
    double(`avg_${name}`, value.average),
    long(`min_${name}`, value.min),
    long(`max_${name}`, value.max),
    long(`cnt_${name}`, value.count),
    long(`sum_${name}`, value.total),
  ];
  if (!isDetailed) return lines;
  return [...lines, ...Object.entries(PARTS).map(([part, share]) => long(`${part}_${name}`, value.quantile(share)))];
}
