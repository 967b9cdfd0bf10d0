/** Formats sizes, counts and times for display. */

const UNITS = ["B", "KB", "MB", "GB"];

/** Formats a size, such as "512 B" or "1.5 KB". */
export function formatSize(bytes: number): string {
  let [value, unit] = [bytes, 0];
  for (; value >= 1000 && unit < UNITS.length - 1; unit++) value /= 1024;
  return `${value < 10 && unit > 0 ? value.toFixed(1) : Math.round(value)} ${UNITS[unit]}`;
}

/** Formats a count with its noun, such as "1 node" or "2,000 nodes". */
export function formatCount(count: number, singular: string, plural = `${singular}s`): string {
  return `${count.toLocaleString("en")} ${count === 1 ? singular : plural}`;
}

const SPANS: readonly [Intl.RelativeTimeFormatUnit, number][] = [
  ["year", 31_536_000],
  ["month", 2_592_000],
  ["day", 86_400],
  ["hour", 3600],
  ["minute", 60],
];
const relativeTimeFormat = new Intl.RelativeTimeFormat("en", { numeric: "auto", style: "narrow" });

/** Formats a time relative to now, such as "5min ago". */
export function formatRelativeTime(thenMs: number, nowMs: number): string {
  const seconds = (thenMs - nowMs) / 1000;
  for (const [unit, length] of SPANS) {
    if (Math.abs(seconds) >= length) return relativeTimeFormat.format(Math.round(seconds / length), unit);
  }
  return Math.abs(seconds) < 5 ? "just now" : relativeTimeFormat.format(Math.round(seconds), "second");
}

/** Formats a duration in its largest whole unit, such as "5 minutes". */
export function formatDuration(ms: number): string {
  const [unit, length] = SPANS.find(([, seconds]) => ms >= seconds * 1000) ?? ["second", 1];
  return formatCount(Math.floor(ms / 1000 / length), unit);
}

/** Every time of day is in the browser's time zone, and names it. */
const TIME = { hour: "2-digit", minute: "2-digit", second: "2-digit", timeZoneName: "short" } as const;

const dateTimeFormat = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short", year: "numeric", ...TIME });
export const formatDateTime = (ms: number): string => dateTimeFormat.format(ms);

const timeFormat = new Intl.DateTimeFormat("en-GB", TIME);
export const formatTime = (ms: number): string => timeFormat.format(ms);
