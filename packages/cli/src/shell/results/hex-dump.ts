const PER_ROW = 16;
const HEAD = `${" ".repeat(9)}+${"-".repeat(49)}+`;
const COLUMNS = `${" ".repeat(9)}|${Array.from({ length: PER_ROW }, (_, at) => `  ${at.toString(16)}`).join("")} |`;
const EDGE = `+${"-".repeat(8)}+${"-".repeat(49)}+${"-".repeat(PER_ROW)}+`;

/** Formats bytes like zkCli's `get -x`, without a trailing newline. Returns "" for empty data. */
export function hexDump(data: Uint8Array): string {
  if (data.length === 0) return "";
  const rows: string[] = [];
  for (let from = 0; from < data.length; from += PER_ROW) {
    const bytes = [...data.subarray(from, from + PER_ROW)];
    const digits = bytes.map((byte) => ` ${byte.toString(16).padStart(2, "0")}`).join("");
    const letters = bytes.map((byte) => (byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : ".")).join("");
    const offset = from.toString(16).padStart(8, "0");
    rows.push(`|${offset}|${digits.padEnd(48)} |${letters.padEnd(PER_ROW)}|`);
  }
  return [HEAD, COLUMNS, EDGE, ...rows, EDGE].join("\n");
}
