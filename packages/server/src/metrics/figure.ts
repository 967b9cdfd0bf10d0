/**
 * Figures as data: each row says what a figure is called, what kind it is, in which unit, what it means, and where it is
 * read. Printers (the word `mntr`, and those in the room `admin`) know nothing of single figures.
 *
 *   ServerStats, the server, its ensemble ─► rows (figures/of-*.ts) ─► figuresOf() ─► a printer
 *
 * Names and kinds are Apache ZooKeeper's where it has the figure, because dashboards and alerts are built on them.
 */

import type { SessionPasswordStatus } from "../auth/index.ts";
import type { DigestAlarm } from "../service/digest-alarm.ts";
import type { ServerInService } from "../service/server-in-service.ts";
import type { EnsembleFacts, LeaderFigures } from "./ensemble-facts.ts";
import type { QuotaSums } from "./quota-sums.ts";
import type { ServerStats } from "./server-stats.ts";
import type { Distribution } from "./summary.ts";

/** Where figures are read. */
export interface FigureSource {
  /** Null while this process serves nobody. */
  readonly server: ServerInService | null;
  readonly stats: ServerStats;
  readonly digestAlarm?: DigestAlarm["state"];
  readonly sessionPasswords?: SessionPasswordStatus | undefined;
  /** Undefined on a standalone server. */
  readonly ensemble: EnsembleFacts | undefined;
  /** Undefined where this server does not lead. */
  readonly leader: LeaderFigures | undefined;
  readonly quotas: QuotaSums;
}

/** What is counted, measured or summed up; `""` for a share. */
export type Unit = "" | "bytes" | "ms" | (string & {});

interface Description {
  readonly name: string;
  readonly unit: Unit;
  readonly help: string;
  /** What its samples are told apart by, such as "server"; undefined for a figure that has one sample. */
  readonly keyedBy: string | undefined;
}

/** One value of a figure. `key` says of which server or namespace it is. */
export interface Sample<T> {
  readonly key: string | undefined;
  readonly value: T;
}

/** A `counter` only grows, until it is reset; a `gauge` goes up and down. */
interface NumberDescription extends Description {
  readonly kind: "counter" | "gauge";
  /** Whether parts of the unit mean something. */
  readonly isFraction: boolean;
}

interface SummaryDescription extends Description {
  readonly kind: "summary";
  /** Whether those who read it want to know its upper quantiles, not only the middle. */
  readonly isDetailed: boolean;
}

export interface NumberFigure extends NumberDescription {
  readonly samples: readonly Sample<number>[];
}

export interface SummaryFigure extends SummaryDescription {
  readonly samples: readonly Sample<Distribution>[];
}

export type Figure = NumberFigure | SummaryFigure;

/** A row of the table: a figure without its values, and where those are read. */
export interface FigureRow {
  readonly described: NumberDescription | SummaryDescription;
  /** Undefined while there is no such figure: this server has not the role for it, or serves nobody. */
  read(source: FigureSource): Figure | undefined;
}

type Keyed<T> = ReadonlyMap<string, T>;
/** Fields of ServerStats that hold a T. */
type FieldOf<T> = { [Field in keyof ServerStats]: ServerStats[Field] extends T ? Field : never }[keyof ServerStats];
/** Where a figure is read: a field of ServerStats, or anything else that the source knows. */
type Read<T> = FieldOf<T> | ((source: FigureSource) => T | undefined);

export function counter(name: string, unit: Unit, help: string, read: Read<number>): FigureRow {
  return numberRow({ name, unit, help, kind: "counter" }, read);
}

export function gauge(name: string, unit: Unit, help: string, read: Read<number>): FigureRow {
  return numberRow({ name, unit, help, kind: "gauge" }, read);
}

/** A gauge whose fractions count. */
export function fraction(name: string, unit: Unit, help: string, read: Read<number>): FigureRow {
  return numberRow({ name, unit, help, kind: "gauge", isFraction: true }, read);
}

/** A summary of which the middle is told. */
export function summary(name: string, unit: Unit, help: string, read: Read<Distribution>): FigureRow {
  return summaryRow({ name, unit, help, isDetailed: false }, read);
}

/** A summary of which the upper quantiles are told too. */
export function distribution(name: string, unit: Unit, help: string, read: Read<Distribution>): FigureRow {
  return summaryRow({ name, unit, help, isDetailed: true }, read);
}

/** Figures with a sample for each `key`. */
export const by = (key: string) => ({
  counter: (name: string, unit: Unit, help: string, read: Read<Keyed<number>>) =>
    numberRow({ name, unit, help, kind: "counter", keyedBy: key }, read),
  gauge: (name: string, unit: Unit, help: string, read: Read<Keyed<number>>) =>
    numberRow({ name, unit, help, kind: "gauge", keyedBy: key }, read),
  summary: (name: string, unit: Unit, help: string, read: Read<Keyed<Distribution>>) =>
    summaryRow({ name, unit, help, isDetailed: false, keyedBy: key }, read),
  distribution: (name: string, unit: Unit, help: string, read: Read<Keyed<Distribution>>) =>
    summaryRow({ name, unit, help, isDetailed: true, keyedBy: key }, read),
});

type Needed<T, Optional extends keyof T> = Omit<T, Optional | "kind"> & Partial<Pick<T, Optional>>;

function numberRow(
  row: Needed<NumberDescription, "isFraction" | "keyedBy"> & { readonly kind: "counter" | "gauge" },
  read: Read<number> | Read<Keyed<number>>,
): FigureRow {
  const described = { isFraction: false, keyedBy: undefined, ...row };
  return { described, read: (source) => withSamples(described, readFrom<number>(read, source)) };
}

function summaryRow(
  row: Needed<SummaryDescription, "keyedBy">,
  read: Read<Distribution> | Read<Keyed<Distribution>>,
): FigureRow {
  const described = { keyedBy: undefined, kind: "summary", ...row } as const;
  return { described, read: (source) => withSamples(described, readFrom<Distribution>(read, source)) };
}

function readFrom<T>(read: Read<T> | Read<Keyed<T>>, source: FigureSource): T | Keyed<T> | undefined {
  // The field's type is what `Read` has chosen it by.
  return typeof read === "function" ? read(source) : (source.stats[read] as T | Keyed<T>);
}

function withSamples<Described, T>(described: Described, value: T | Keyed<T> | undefined) {
  if (value === undefined) return undefined;
  const samples =
    value instanceof Map
      ? [...value].map(([key, one]) => ({ key, value: one as T }))
      : [{ key: undefined, value: value as T }];
  return { ...described, samples };
}
