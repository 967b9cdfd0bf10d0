import { signal } from "@preact/signals";
import { formatDateTime, formatRelativeTime } from "./format.ts";

const REFRESH_INTERVAL_MS = 5000;

/** Each Time reads this signal, which renders it again with its current age. */
const refreshes = signal(0);
setInterval(() => refreshes.value++, REFRESH_INTERVAL_MS);

interface TimeProps {
  /** Unix time in milliseconds. */
  readonly ms: number | null | undefined;
  /** Whether the date and time stand before the age. Otherwise they are its tooltip. */
  readonly showsDate?: boolean;
}

/** Shows a point in time with its age and its time zone. */
export function Time({ ms, showsDate }: TimeProps) {
  // A client chooses some times, such as the due time of an item, so it may be no valid date.
  if (ms === null || ms === undefined || Number.isNaN(new Date(ms).getTime())) return <span class="muted">–</span>;
  void refreshes.value;
  const [date, age] = [formatDateTime(ms), formatRelativeTime(ms, Date.now())];
  return (
    <time class="muted" dateTime={new Date(ms).toISOString()} title={date}>
      {showsDate ? `${date} (${age})` : age}
    </time>
  );
}
