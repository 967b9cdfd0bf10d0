import { signal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { wasAborted } from "../gateway/request.ts";
import { signInStatus, userGeneration } from "../gateway/sign-in.ts";
import { useNavigationGuard } from "../navigation-guard.ts";
import { notifierOfAction, notify } from "./notices.tsx";
import type { Task } from "./task.ts";

const currentDialog = signal<VNode | null>(null);

export function openDialog(dialog: VNode): void {
  currentDialog.value = dialog;
}

export const isDialogOpen = (): boolean => currentDialog.value !== null;

/** Starts a long operation at once, in a dialog that shows its progress and can stop it. */
export function runInDialog(title: string, run: (task: Task) => Promise<void>): void {
  openDialog(<Dialog title={title} isStoppable startsAtOnce onSubmit={run} />);
}

function closeDialog(): void {
  currentDialog.value = null;
}

// The next user must not inherit a dialog, which may start its operation when it is rendered.
userGeneration.subscribe(closeDialog);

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
  /** Whether `onSubmit` follows the rules of {@link Task}. Otherwise it is one request, which cannot be cancelled. */
  readonly isStoppable?: boolean;
  readonly startsAtOnce?: boolean;
  /** Runs the dialog's action. The dialog closes when the promise resolves, and shows the error if it rejects. */
  readonly onSubmit?: (task: Task) => Promise<void>;
  readonly children?: ComponentChildren;
}

interface Progress {
  readonly text: string;
  readonly fraction?: number | undefined;
}

/** Runs the action of a dialog. `progress` is undefined unless it is running. */
function useAction({ onSubmit, isStoppable = false }: DialogProps) {
  const [progress, setProgress] = useState<Progress>();
  const [problem, setProblem] = useState("");
  const [wasStopped, setStopped] = useState(false);
  const running = useRef<AbortController>(undefined);
  const isMounted = useRef(true);
  const stop = () => {
    if (!isStoppable || running.current === undefined) return;
    running.current.abort(new DOMException("Cancelled.", "AbortError"));
    setStopped(true);
  };
  const start = async () => {
    if (running.current !== undefined) return;
    running.current = new AbortController();
    const report = notifierOfAction();
    const task: Task = {
      signal: running.current.signal,
      showProgress: (text, fraction) => setProgress({ text, fraction }),
    };
    setProblem("");
    setStopped(false);
    task.showProgress(isStoppable ? "Starting…" : "Waiting for the server. This request cannot be cancelled.");
    try {
      await onSubmit?.(task);
      if (task.signal.aborted) notify("Too late to cancel: the last request was already sent, and it succeeded.", true);
      if (isMounted.current) closeDialog();
    } catch (error) {
      if (wasAborted(error)) {
        notify("Cancelled. Nothing was changed.");
        if (isMounted.current) closeDialog();
      } else if (isMounted.current) setProblem((error as Error).message);
      else report((error as Error).message, true);
    }
    running.current = undefined;
    setProgress(undefined);
  };
  useNavigationGuard("operation", progress !== undefined);
  // An operation must not continue with the permissions of another user, or without its dialog.
  useLayoutEffect(() => stop, [signInStatus.value.user]);
  useLayoutEffect(
    () => () => {
      isMounted.current = false;
    },
    [],
  );
  return { progress, problem, wasStopped, start, stop };
}

/**
 * A modal dialog. The native `<dialog>` element traps the focus. While the action runs, the dialog stays open, and Cancel
 * and Escape stop the action if that is possible. Otherwise they close the dialog.
 */
export function Dialog(props: DialogProps) {
  const { title, action, isDangerous, isReady = true, isStoppable, startsAtOnce, children } = props;
  const dialogRef = useRef<HTMLDialogElement>(null);
  const { progress, problem, wasStopped, start, stop } = useAction(props);
  const isBusy = progress !== undefined;
  useLayoutEffect(() => {
    const previousFocus = document.activeElement as HTMLElement | null;
    dialogRef.current?.showModal();
    if (startsAtOnce === true) void start();
    // Browsers restore the focus when a dialog is closed, but not when it is removed from the DOM.
    return () => queueMicrotask(() => previousFocus?.focus());
  }, []);
  const submit = (event: Event) => {
    event.preventDefault();
    if (isReady) void start();
  };
  const onEscape = (event: Event) => {
    if (!isBusy) return;
    event.preventDefault();
    stop();
  };
  // Browsers close a dialog on a repeated Escape, even if the page objects.
  const onClose = () => (isBusy ? dialogRef.current?.showModal() : closeDialog());
  return (
    <dialog ref={dialogRef} aria-labelledby="dialog-title" onCancel={onEscape} onClose={onClose}>
      <form onSubmit={submit}>
        <h2 id="dialog-title">{title}</h2>
        <fieldset class="dialog-body" disabled={isBusy}>
          {children}
        </fieldset>
        <div class="dialog-footer">
          {isBusy && (
            <ProgressBar {...progress} {...(wasStopped && { text: "Stopping after the request in flight…" })} />
          )}
          {problem !== "" && (
            <p class="problem" role="alert">
              {problem}
            </p>
          )}
          <div class="buttons">
            <button
              type="button"
              disabled={isBusy && (isStoppable !== true || wasStopped)}
              onClick={isBusy ? stop : closeDialog}
            >
              {!isBusy && (action === undefined || wasStopped) ? "Close" : "Cancel"}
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
        </div>
      </form>
    </dialog>
  );
}

function ProgressBar({ text, fraction }: Progress) {
  return (
    <p class="progress" role="status">
      {fraction === undefined ? (
        <progress key="unknown" aria-label="Progress" />
      ) : (
        <progress key="known" aria-label="Progress" value={fraction} />
      )}
      {text}
    </p>
  );
}
