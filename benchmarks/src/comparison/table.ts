import type { SummaryStats } from "./spread.ts";
import type { Row } from "./summary.ts";

const amount = (value: number) => {
  if (value !== 0 && value < 0.095) return value.toFixed(3);
  return value < 9.995 ? value.toFixed(2) : Math.round(value).toLocaleString("en-US");
};

function cell({ median, min, max }: SummaryStats, suffix = ""): string {
  const [middle, from, to] = [amount(median), amount(min), amount(max)];
  return from === to ? `${middle}${suffix}` : `${middle}${suffix} (${from}–${to})`;
}

function peerCell({ peer }: Row): string {
  if (peer === undefined) return "";
  return `${peer.name === undefined ? "" : `${peer.name}: `}${cell(peer.spread)}`;
}

const ratioCell = ({ ratio }: Row) => (ratio === undefined ? "" : cell(ratio, "×"));
const reachedCell = ({ isReached }: Row) => (isReached === undefined ? "" : isReached ? "yes" : "**no**");

/** Formats rows as an aligned Markdown table. The `goals` option adds the columns "goal" and "reached". */
export function table(
  rows: readonly Row[],
  names: { candidate: string; baseline: string },
  { goals = false } = {},
): string {
  const head = [
    "median (min–max)",
    "unit",
    names.candidate,
    names.baseline,
    "ratio",
    ...(goals ? ["goal", "reached"] : []),
  ];
  const body = rows.map((row) => {
    const cells = [row.title, row.unit, cell(row.candidate), peerCell(row), ratioCell(row)];
    return goals ? [...cells, row.goal ?? "", reachedCell(row)] : cells;
  });
  const widths = head.map((title, column) => Math.max(title.length, ...body.map((row) => row[column]?.length ?? 0)));
  const line = (cells: string[]) => `| ${cells.map((text, column) => text.padEnd(widths[column] ?? 0)).join(" | ")} |`;
  return [line(head), line(widths.map((width) => "-".repeat(width))), ...body.map(line)].join("\n");
}
