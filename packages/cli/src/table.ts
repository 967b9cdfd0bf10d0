import { stripVTControlCharacters } from "node:util";
import { escapeControls } from "@vivarium/core/base";
import Table from "cli-table3";

const BORDERS = ["top", "top-mid", "top-left", "top-right", "bottom", "bottom-mid", "bottom-left", "bottom-right"];
const RULES = ["left", "left-mid", "mid", "mid-mid", "right", "right-mid"];
const chars = { ...Object.fromEntries([...BORDERS, ...RULES].map((name) => [name, ""])), middle: "  " };
const style = { head: [], border: [], "padding-left": 0, "padding-right": 0 };

/** The layout time of cli-table3 is quadratic in the number of rows, so long tables are rendered in batches. */
const BATCH_ROWS = 100;

/** Lays out rows as borderless columns. The caller must already have escaped control characters. */
export function formatTable(rows: readonly (readonly string[])[], colAligns: ("left" | "right")[]): string {
  const widths = colAligns.map(() => 1);
  for (const row of rows) {
    for (const [column, cell] of row.entries()) {
      const lines = stripVTControlCharacters(cell).split("\n");
      widths[column] = lines.reduce((widest, { length }) => Math.max(widest, length), widths[column] ?? 1);
    }
  }
  // A temporary first row gives all batches the same column widths.
  const ruler = widths.map((width) => "-".repeat(width));
  let text = "";
  for (let start = 0; start < rows.length; start += BATCH_ROWS) {
    const table = new Table({ chars, style, colAligns });
    table.push(ruler, ...rows.slice(start, start + BATCH_ROWS).map((row) => [...row]));
    text += `${table
      .toString()
      .replace(/^.*\n/, "")
      .replace(/(?<! ) +$/gm, "")}\n`;
  }
  return text;
}

/** Formats a table with a header. Numbers are right-aligned, null is shown as "-", and control characters are escaped. */
export function tableText(columns: readonly string[], rows: readonly (readonly (string | number | null)[])[]): string {
  return formatTable(
    [columns, ...rows.map((row) => row.map((cell) => escapeControls(String(cell ?? "-"))))],
    columns.map((_, column) => (rows.some((row) => typeof row[column] === "number") ? "right" : "left")),
  );
}
