/** A toast notification. It disappears automatically; errors stay longer. */
import { signal } from "@preact/signals";
import { X } from "lucide-preact";

interface Notice {
  readonly id: number;
  readonly text: string;
  readonly isFault: boolean;
}

const notices = signal<readonly Notice[]>([]);
let lastId = 0;
const SHOWN_MS = { fault: 12_000, news: 4000 };

function dismiss(id: number): void {
  notices.value = notices.value.filter((notice) => notice.id !== id);
}

export function tell(text: string, isFault = false): void {
  const id = ++lastId;
  notices.value = [...notices.value.slice(-3), { id, text, isFault }];
  setTimeout(() => dismiss(id), isFault ? SHOWN_MS.fault : SHOWN_MS.news);
}

/** Runs a user action. If it fails, shows the error and returns undefined. */
export async function attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    tell((error as Error).message, true);
    return undefined;
  }
}

export function Notices() {
  return (
    <div class="notices" role="status" aria-live="polite">
      {notices.value.map(({ id, text, isFault }) => (
        <div key={id} class={isFault ? "notice error" : "notice"}>
          <span>{text}</span>
          <button type="button" class="subtle" aria-label="Dismiss" onClick={() => dismiss(id)}>
            <X size={14} />
          </button>
        </div>
      ))}
    </div>
  );
}
