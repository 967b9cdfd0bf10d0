/** The three columns of one line of a hex dump. */
export interface HexDumpRow {
  /** The offset of the first byte, as eight hexadecimal digits. */
  readonly offset: string;
  /** The bytes in hexadecimal, separated by spaces and padded to the width of a full row. */
  readonly hex: string;
  /** The bytes as ASCII, with "." for those that are not printable. */
  readonly ascii: string;
}

const BYTES_PER_ROW = 16;

/** Splits bytes into hex dump rows of 16 bytes each. The caller adds the separators between the columns. */
export function hexDumpRows(data: Uint8Array): HexDumpRow[] {
  const rows: HexDumpRow[] = [];
  for (let start = 0; start < data.length; start += BYTES_PER_ROW) {
    const bytes = [...data.subarray(start, start + BYTES_PER_ROW)];
    const hex = bytes.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    rows.push({
      offset: start.toString(16).padStart(8, "0"),
      hex: hex.padEnd(BYTES_PER_ROW * 3 - 1),
      ascii: bytes.map((byte) => (byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : ".")).join(""),
    });
  }
  return rows;
}
