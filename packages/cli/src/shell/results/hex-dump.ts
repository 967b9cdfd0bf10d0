import { hexDumpRows } from "@vivarium/core/base";

const PER_ROW = 16;
const HEAD = `${" ".repeat(9)}+${"-".repeat(49)}+`;
const COLUMNS = `${" ".repeat(9)}|${Array.from({ length: PER_ROW }, (_, at) => `  ${at.toString(16)}`).join("")} |`;
const EDGE = `+${"-".repeat(8)}+${"-".repeat(49)}+${"-".repeat(PER_ROW)}+`;

/** Formats bytes like zkCli's `get -x`, without a trailing newline. Returns "" for empty data. */
export function hexDump(data: Uint8Array): string {
  if (data.length === 0) return "";
  const rows = hexDumpRows(data).map(({ offset, hex, ascii }) => `|${offset}| ${hex} |${ascii.padEnd(PER_ROW)}|`);
  return [HEAD, COLUMNS, EDGE, ...rows, EDGE].join("\n");
}
