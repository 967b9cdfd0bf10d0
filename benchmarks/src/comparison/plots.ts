/**
 * The plots in docs/reference/performance.md. ECharts renders them as SVG without a browser or native code. Each entry in `plots`
 * draws the series in the results that have its name.
 */
import * as echarts from "echarts";
import type { Results, TargetSeries } from "./results.ts";
import type { Role } from "./target.ts";

const WIDTH = 760;
const HEIGHT = 420;

interface Axis {
  readonly name: string;
  readonly scale: "log" | "value";
  /** Formats a tick label. */
  readonly label?: (value: number) => string;
  /** A fixed distance between ticks. */
  readonly step?: number;
}

export interface Plot {
  readonly name: string;
  readonly title: string;
  readonly x: Axis;
  readonly y: Axis;
  /** Maps a point's x value to its position on the axis. */
  readonly place?: (x: number) => number;
}

/** Converts a quantile to its number of nines (0.99 gives 2), so that each step on the axis is ten times rarer. */
const nines = (quantile: number) => -Math.log10(1 - quantile);
const percentileText = (at: number) => `${Number((100 * (1 - 10 ** -at)).toPrecision(6))} %`;
const thousands = (value: number) => (value >= 1000 ? `${value / 1000} k` : String(value));

export const plots: readonly Plot[] = [
  {
    name: "window",
    title: "Throughput by requests in flight per connection (50 connections, 1 KiB)",
    x: { name: "requests in flight per connection", scale: "log" },
    y: { name: "operations per second", scale: "value", label: thousands },
  },
  {
    name: "latency",
    title: "Latency by percentile (50 connections × 20 in flight, 1 KiB)",
    x: { name: "percentile of requests", scale: "value", label: percentileText, step: 1 },
    y: { name: "latency, ms", scale: "log" },
    place: nines,
  },
  {
    name: "memory",
    title: "Memory while znodes of 100 B are created",
    x: { name: "znodes", scale: "value", label: thousands },
    y: { name: "resident memory, MB", scale: "value" },
  },
  {
    name: "snapshots",
    title: "Creates of 100 B while snapshots are written (20 connections × 100 in flight)",
    x: { name: "time, s", scale: "value" },
    y: { name: "creates per second", scale: "value", label: thousands },
  },
];

const colours: Readonly<Record<Role, string>> = {
  candidate: "#1b6ca8",
  baseline: "#c4572e",
  bare: "#6b6b6b",
  etcd: "#3d8b5f",
};
const strokes = ["solid", "dashed", "dotted"] as const;

/** Returns the series of one plot. If a series was measured in several rounds, the last round is used. */
export function seriesOf({ lines }: Pick<Results, "lines">, plot: string): TargetSeries[] {
  const last = new Map(lines.filter((line) => line.plot === plot).map((line) => [`${line.role} ${line.name}`, line]));
  return [...last.values()];
}

function axis({ name, scale, label, step }: Axis, gap: number) {
  return {
    type: scale,
    name,
    nameLocation: "middle" as const,
    nameGap: gap,
    nameTextStyle: { color: "#333" },
    axisLine: { show: true },
    splitLine: { lineStyle: { color: "#e4e4e4" } },
    ...(step === undefined ? {} : { interval: step }),
    ...(label === undefined ? {} : { axisLabel: { formatter: label } }),
  };
}

/** Returns a complete SVG document, or undefined if the results have no data for the plot. */
export function drawPlot(plot: Plot, results: Pick<Results, "lines" | "names">): string | undefined {
  const lines = seriesOf(results, plot.name);
  if (lines.length === 0) return undefined;
  const place = plot.place ?? ((x) => x);
  const kinds = [...new Set(lines.map(({ name }) => name))];
  const curves = lines.map(({ role, name, points }) => ({
    name: kinds.length === 1 ? (results.names[role] ?? role) : `${results.names[role] ?? role}, ${name}`,
    points: points.map(([x, y]) => [place(x), y]),
    colour: colours[role],
    stroke: strokes[kinds.indexOf(name)],
  }));
  return drawCurves(plot, curves);
}

interface Curve {
  readonly name: string;
  /** The [x, y] pairs. */
  readonly points: number[][];
  readonly colour: string;
  readonly stroke?: (typeof strokes)[number] | undefined;
}

/** Renders the curves as a complete SVG document. */
export function drawCurves(plot: Pick<Plot, "title" | "x" | "y">, curves: readonly Curve[]): string {
  const chart = echarts.init(null, null, { renderer: "svg", ssr: true, width: WIDTH, height: HEIGHT });
  chart.setOption({
    animation: false,
    backgroundColor: "#ffffff",
    title: { text: plot.title, left: "center", textStyle: { fontSize: 15 } },
    legend: { top: 34, itemGap: 26 },
    grid: { left: 80, right: 30, top: 75, bottom: 60 },
    xAxis: axis(plot.x, 32),
    yAxis: axis(plot.y, 55),
    series: curves.map(({ name, points, colour, stroke = "solid" }) => ({
      type: "line",
      name,
      data: points,
      itemStyle: { color: colour },
      lineStyle: { color: colour, width: 2, type: stroke },
      symbolSize: 5,
    })),
  });
  const svg = chart.renderToSVGString();
  chart.dispose();
  return svg;
}
