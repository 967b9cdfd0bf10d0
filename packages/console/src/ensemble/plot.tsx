import { useEffect, useRef } from "preact/hooks";
import type UPlot from "uplot";
import { isDark } from "../components/theme.ts";
import type { Series } from "./history.ts";

const HEIGHT_PX = 130;
/** The labels of the time axis name no zone, because the edge of a chart would cut "GMT+2" to "GMT". */
const AXIS_TIME = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
/** The minimum span of the time axis, so that the first samples appear at the right edge. */
const MIN_SPAN_S = 60;
/** The distances between grid lines. uPlot's default has 2.5 too, which the label of a count would round to 3. */
const GRID_STEPS = Array.from({ length: 13 }, (_, power) => [1, 2, 5].map((step) => step * 10 ** power)).flat();

export interface PlotProps {
  readonly title: string;
  readonly times: readonly number[];
  readonly lines: readonly Series[];
  /** Formats a value for display. */
  readonly text: (value: number) => string;
  /** The legend's text for a series without a current value. */
  readonly missingText: string;
}

/** A time-series chart with one line per server. The legend repeats the latest values as text for screen readers. */
export function Plot({ title, times, lines, text, missingText }: PlotProps) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(undefined);
  const data = [times, ...lines.map(({ values }) => values)] as UPlot.AlignedData;
  const latest = useRef(data);
  latest.current = data;
  useEffect(() => {
    const box = container.current;
    if (box === null) return undefined;
    let isUnmounted = false;
    const draw = async () => {
      const { default: Plotter } = await import("uplot");
      if (isUnmounted) return;
      plot.current = new Plotter(optionsFor(box, text), latest.current, box);
    };
    // If the chart library fails to load, the legend still shows the values.
    draw().catch(() => undefined);
    const observer = new ResizeObserver(() => plot.current?.setSize({ width: box.clientWidth, height: HEIGHT_PX }));
    observer.observe(box);
    return () => {
      isUnmounted = true;
      observer.disconnect();
      plot.current?.destroy();
      plot.current = undefined;
    };
  }, [lines.length, isDark.value]);
  useEffect(() => plot.current?.setData(latest.current), [times.at(-1)]);
  return (
    <section class="panel" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <span class="spacer" />
        <ul class="legend">
          {lines.map(({ name, values }, nth) => {
            const last = values.at(-1) ?? null;
            return (
              <li key={name}>
                <i class={`line line-${nth % 5}`} />
                {name} <strong>{last === null ? missingText : text(last)}</strong>
              </li>
            );
          })}
        </ul>
      </header>
      <div class="plot" ref={container} aria-hidden="true" />
    </section>
  );
}

/**
 * Returns the uPlot options for a chart. A canvas cannot use CSS, so the colors are copied from the computed styles of
 * the legend and the container.
 */
function optionsFor(box: HTMLElement, text: (value: number) => string): UPlot.Options {
  const marks = [...(box.parentElement?.querySelectorAll(".line") ?? [])];
  const { color: textColor, borderTopColor: grid } = getComputedStyle(box);
  const axis: UPlot.Axis = {
    stroke: textColor,
    grid: { stroke: grid, width: 1 },
    ticks: { show: false },
    font: "11px sans-serif",
  };
  return {
    width: box.clientWidth,
    height: HEIGHT_PX,
    padding: [8, 8, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: {
        // With a single sample, uPlot's default range would span years.
        range: ({ data: [times] }, first) => {
          const last = times[times.length - 1] ?? first;
          return [Math.min(first, last - MIN_SPAN_S), last];
        },
      },
      y: { range: (_, __, max) => [0, Math.max(2, max * 1.1)] },
    },
    axes: [
      { ...axis, size: 24, space: 90, values: (_, seconds) => seconds.map((at) => AXIS_TIME.format(at * 1000)) },
      { ...axis, size: 56, incrs: GRID_STEPS, values: (_, values) => values.map(text) },
    ],
    series: [
      {},
      ...marks.map((mark) => ({
        stroke: getComputedStyle(mark).backgroundColor,
        width: 1.5,
        points: { show: false },
      })),
    ],
  };
}
