import type { SummaryStats } from "./spread.ts";
import type { Row } from "./summary.ts";

/** Formats a value with fewer decimals the larger it is. */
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

/** The cell is empty if the reference value was 0 in any round, which is usual for a count of failures. */
export const ratioCell = ({ ratio, peer }: Row): string =>
  ratio === undefined || peer?.spread.min === 0 ? "" : cell(ratio, "×");

/** Formats cells as a Markdown table with aligned columns. */
export function markdownTable(head: readonly string[], body: readonly (readonly string[])[]): string {
  const widths = head.map((title, column) => Math.max(title.length, ...body.map((row) => row[column]?.length ?? 0)));
  const line = (cells: readonly string[]) =>
    `| ${widths.map((width, column) => (cells[column] ?? "").padEnd(width)).join(" | ")} |`;
  return [line(head), line(widths.map((width) => "-".repeat(width))), ...body.map(line)].join("\n");
}

/** Formats rows as a table. */
export function table(rows: readonly Row[], names: { candidate: string; baseline: string }): string {
  const head = ["median (min–max)", "unit", names.candidate, names.baseline, "ratio"];
  const body = rows.map((row) => [row.title, row.unit, cell(row.candidate), peerCell(row), ratioCell(row)]);
  return markdownTable(head, body);
}
