/** Formats numbers as Java does, because monitoring tools parse the output. */

/** Converts to a Java long. */
export function toLong(value: number): number {
  return Math.floor(value);
}

/** Formats a Java double with one to four decimals. */
export function formatDouble(value: number): string {
  const text = String(Math.round(value * 10_000) / 10_000);
  return text.includes(".") ? text : `${text}.0`;
}
