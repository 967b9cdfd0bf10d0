/**
 * Metrics are declared as data. Each definition gives a name, kind, unit, description and a way to read the value.
 * Exporters (`mntr` and those in the `admin` module) know nothing about individual metrics.
 *
 *   ServerStats, server, ensemble ─► definitions (*-metrics.ts) ─► collectMetrics() ─► exporter
 *
 * Names and kinds match Apache ZooKeeper's where it has the metric, because dashboards and alerts depend on them.
 */

import type { TenantUsage } from "@vivarium/core/protocol";
import type { SessionPasswordStatus } from "../auth/index.ts";
import type { Distribution, ServerStats } from "../metrics/index.ts";
import type { DigestAlarm, EnsembleStatus, LeaderMetrics, ServerInService } from "../service/index.ts";
import type { QuotaSums } from "./quota-sums.ts";

/** The state from which metrics are read. */
export interface MetricSource {
  /** The serving server; null while it is not serving clients. */
  readonly server: ServerInService | null;
  readonly stats: ServerStats;
  readonly digestAlarm?: DigestAlarm["state"];
  readonly missingUsages?: ReadonlyMap<string, boolean> | undefined;
  readonly sessionPasswords?: SessionPasswordStatus | undefined;
  /** The state of this ensemble member; undefined on a standalone server. */
  readonly ensemble: EnsembleStatus | undefined;
  /** The leader's statistics; undefined unless this server is the leader. */
  readonly leader: LeaderMetrics | undefined;
  readonly quotas: QuotaSums;
  readonly tenants: readonly TenantUsage[];
}

/** The unit of a metric; `""` for a dimensionless value. */
export type Unit = "" | "bytes" | "ms" | (string & {});

interface Description {
  readonly name: string;
  readonly unit: Unit;
  readonly help: string;
  /** The label that distinguishes the samples, such as "server"; undefined for a metric with one sample. */
  readonly keyedBy: string | undefined;
}

/** One value of a metric. `key` is the label value, such as a server ID or a namespace. */
export interface Sample<T> {
  readonly key: string | undefined;
  readonly value: T;
}

/** A `counter` only grows, until it is reset; a `gauge` goes up and down. */
interface NumberDescription extends Description {
  readonly kind: "counter" | "gauge";
  /** Whether the value is fractional rather than an integer. */
  readonly isFraction: boolean;
}

interface SummaryDescription extends Description {
  readonly kind: "summary";
  /** Whether the upper quantiles are exported in addition to the median. */
  readonly isDetailed: boolean;
}

export interface NumberMetric extends NumberDescription {
  readonly samples: readonly Sample<number>[];
}

export interface SummaryMetric extends SummaryDescription {
  readonly samples: readonly Sample<Distribution>[];
}

export type Metric = NumberMetric | SummaryMetric;

/** The description of a metric and the function that reads it. */
export interface MetricDefinition {
  readonly description: NumberDescription | SummaryDescription;
  /** Returns undefined if the metric does not apply to this server's role, or while the server is not serving. */
  read(source: MetricSource): Metric | undefined;
}

type Keyed<T> = ReadonlyMap<string, T>;
/** Fields of ServerStats that hold a T. */
type FieldOf<T> = { [Field in keyof ServerStats]: ServerStats[Field] extends T ? Field : never }[keyof ServerStats];
/** The source of a value: the name of a ServerStats field, or a function. */
type Read<T> = FieldOf<T> | ((source: MetricSource) => T | undefined);

export function counter(name: string, unit: Unit, help: string, read: Read<number>): MetricDefinition {
  return numberRow({ name, unit, help, kind: "counter" }, read);
}

export function gauge(name: string, unit: Unit, help: string, read: Read<number>): MetricDefinition {
  return numberRow({ name, unit, help, kind: "gauge" }, read);
}

/** A gauge with a fractional value. */
export function fraction(name: string, unit: Unit, help: string, read: Read<number>): MetricDefinition {
  return numberRow({ name, unit, help, kind: "gauge", isFraction: true }, read);
}

/** A summary that exports its median. */
export function summary(name: string, unit: Unit, help: string, read: Read<Distribution>): MetricDefinition {
  return summaryRow({ name, unit, help, isDetailed: false }, read);
}

/** A summary that also exports its upper quantiles. */
export function distribution(name: string, unit: Unit, help: string, read: Read<Distribution>): MetricDefinition {
  return summaryRow({ name, unit, help, isDetailed: true }, read);
}

/** Builders for metrics with one sample per value of the label `key`. */
export const labeledBy = (key: string) => ({
  counter: (name: string, unit: Unit, help: string, read: Read<Keyed<number>>) =>
    numberRow({ name, unit, help, kind: "counter", keyedBy: key }, read),
  gauge: (name: string, unit: Unit, help: string, read: Read<Keyed<number>>) =>
    numberRow({ name, unit, help, kind: "gauge", keyedBy: key }, read),
  summary: (name: string, unit: Unit, help: string, read: Read<Keyed<Distribution>>) =>
    summaryRow({ name, unit, help, isDetailed: false, keyedBy: key }, read),
  distribution: (name: string, unit: Unit, help: string, read: Read<Keyed<Distribution>>) =>
    summaryRow({ name, unit, help, isDetailed: true, keyedBy: key }, read),
});

type WithOptional<T, Optional extends keyof T> = Omit<T, Optional | "kind"> & Partial<Pick<T, Optional>>;

function numberRow(
  row: WithOptional<NumberDescription, "isFraction" | "keyedBy"> & { readonly kind: "counter" | "gauge" },
  read: Read<number> | Read<Keyed<number>>,
): MetricDefinition {
  const description = { isFraction: false, keyedBy: undefined, ...row };
  return { description, read: (source) => withSamples(description, readFrom<number>(read, source)) };
}

function summaryRow(
  row: WithOptional<SummaryDescription, "keyedBy">,
  read: Read<Distribution> | Read<Keyed<Distribution>>,
): MetricDefinition {
  const description = { keyedBy: undefined, kind: "summary", ...row } as const;
  return { description, read: (source) => withSamples(description, readFrom<Distribution>(read, source)) };
}

function readFrom<T>(read: Read<T> | Read<Keyed<T>>, source: MetricSource): T | Keyed<T> | undefined {
  // The cast is safe because `Read` allows only fields of this type.
  return typeof read === "function" ? read(source) : (source.stats[read] as T | Keyed<T>);
}

function withSamples<Described, T>(description: Described, value: T | Keyed<T> | undefined) {
  if (value === undefined) return undefined;
  const samples =
    value instanceof Map
      ? [...value].map(([key, sampleValue]) => ({ key, value: sampleValue as T }))
      : [{ key: undefined, value: value as T }];
  return { ...description, samples };
}
