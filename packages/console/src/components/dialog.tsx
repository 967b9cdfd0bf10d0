import { signal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";

const currentDialog = signal<VNode | null>(null);

export function openDialog(dialog: VNode): void {
  currentDialog.value = dialog;
}

function closeDialog(): void {
  currentDialog.value = null;
}

/** Renders the open dialog, if any. */
export function DialogHost() {
  return currentDialog.value;
}

export interface DialogProps {
  readonly title: string;
  /** The label of the submit button. Omit it for an informational dialog. */
  readonly action?: string;
  readonly isDangerous?: boolean;
  readonly isReady?: boolean;
  /** Runs the dialog's action. The dialog closes when the promise resolves, and shows the error if it rejects. */
  readonly onSubmit?: () => Promise<void>;
  readonly children: ComponentChildren;
}

/** A modal dialog. The native `<dialog>` element traps the focus and closes on Escape. */
export function Dialog({ title, action, isDangerous, isReady = true, onSubmit, children }: DialogProps) {
  const dialogRef = useRef<HTMLDialogElement>(null);
  const [problem, setProblem] = useState("");
  const [isBusy, setBusy] = useState(false);
  useLayoutEffect(() => {
    const previousFocus = document.activeElement as HTMLElement | null;
    dialogRef.current?.showModal();
    // Browsers restore the focus when a dialog is closed, but not when it is removed from the DOM.
    return () => queueMicrotask(() => previousFocus?.focus());
  }, []);
  const submit = async (event: Event) => {
    event.preventDefault();
    setBusy(true);
    try {
      await onSubmit?.();
      closeDialog();
    } catch (error) {
      setProblem((error as Error).message);
    }
    setBusy(false);
  };
  return (
    <dialog ref={dialogRef} aria-labelledby="dialog-title" onClose={closeDialog}>
      <form onSubmit={submit}>
        <h2 id="dialog-title">{title}</h2>
        <div class="dialog-body">{children}</div>
        {problem !== "" && (
          <p class="problem" role="alert">
            {problem}
          </p>
        )}
        <div class="buttons">
          <button type="button" onClick={closeDialog}>
            {action === undefined ? "Close" : "Cancel"}
          </button>
          {action !== undefined && (
            <button
              type="submit"
              class={isDangerous === true ? "primary danger" : "primary"}
              disabled={!isReady || isBusy}
            >
              {isBusy ? "Working…" : action}
            </button>
          )}
        </div>
      </form>
    </dialog>
  );
}
