import { X } from "lucide-preact";
import { identitySignal, userGeneration } from "../gateway/sign-in.ts";

/** A toast notification. It disappears automatically; errors stay longer. */
interface Notice {
  readonly id: number;
  readonly text: string;
  readonly isError: boolean;
}

const notices = identitySignal<readonly Notice[]>([]);
let lastId = 0;
const SHOWN_MS = { error: 12_000, info: 4000 };

function dismiss(id: number): void {
  notices.value = notices.value.filter((notice) => notice.id !== id);
}

export function notify(text: string, isError = false): void {
  const id = ++lastId;
  notices.value = [...notices.value.slice(-3), { id, text, isError }];
  setTimeout(() => dismiss(id), isError ? SHOWN_MS.error : SHOWN_MS.info);
}

/**
 * Returns a {@link notify} for an action that starts now. If the identity ends first, the next user learns only that the
 * action failed, because its messages name znodes.
 */
export function notifierOfAction(): typeof notify {
  const generation = userGeneration.peek();
  return (text, isError) => {
    if (generation === userGeneration.peek()) notify(text, isError);
    else if (isError === true)
      notify("An operation of the previous sign-in did not finish. Sign in to repeat it.", true);
  };
}

/** Runs a user action. If it fails, shows the error and returns undefined. */
export async function attempt<T>(action: () => Promise<T>): Promise<T | undefined> {
  const report = notifierOfAction();
  try {
    return await action();
  } catch (error) {
    report((error as Error).message, true);
    return undefined;
  }
}

export function Notices() {
  return (
    <div class="notices" role="status" aria-live="polite">
      {notices.value.map(({ id, text, isError }) => (
        <div key={id} class={isError ? "notice error" : "notice"}>
          <span>{text}</span>
          <button type="button" class="subtle" aria-label="Dismiss" onClick={() => dismiss(id)}>
            <X size={14} />
          </button>
        </div>
      ))}
    </div>
  );
}
