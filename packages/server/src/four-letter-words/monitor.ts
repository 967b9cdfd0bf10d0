/**
 * mntr: one figure a line, `zk_<name>\t<value>`, under the names that Apache ZooKeeper's dashboards know. A summary is
 * several lines. What stands here is in `figures`.
 */

import { escapeControls } from "@vivarium/core/base";
import { figuresOf } from "../metrics/all-figures.ts";
import type { Figure } from "../metrics/figure.ts";
import type { Distribution } from "../metrics/summary.ts";
import type { ServerFacts } from "../service/server-facts.ts";
import { FULL_VERSION } from "../service/version.ts";
import { average, whole } from "./figures.ts";
import type { WordContext } from "./word-context.ts";

/** One line: a figure, or a part of a summary. */
export interface MonitorLine {
  readonly name: string;
  readonly value: string | number;
  /** Printed with its fractions, as Java prints a double. */
  readonly isFraction: boolean;
}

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
  // Who serves has left election and synchronisation behind.
  const doing = ensemble && server && PEER_STATES[facts.serverState as keyof typeof PEER_STATES];
  if (doing) yield word("peer_state", `${doing} - broadcast`);
  const figures = [...figuresOf(facts)].sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind));
  for (const figure of figures) yield* linesOf(figure);
  const { clusterId } = facts;
  if (clusterId === null) return;
  yield word("cluster_id", clusterId.id);
  yield word("cluster_id_state", clusterId.isConfirmed ? "confirmed" : "provisional");
}

/** As in Apache ZooKeeper: its own check_zookeeper.py reads the first 2048 bytes and no more, and looks for gauges there. */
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
