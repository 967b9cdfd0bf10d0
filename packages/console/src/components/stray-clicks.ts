/** Keeps a click from reaching a control that has only just moved under the pointer. */
import { useEffect, useState } from "preact/hooks";

/** Longer than a double click, and than a user needs to notice that a list has moved. */
const SETTLE_MS = 700;

/** The controls that users click in quick succession, and on which a stray click is harmless. */
const REPEATABLE = "[aria-pressed], [aria-expanded], [data-repeatable]";

/**
 * Makes a double click on a button or link a single click. The first click can remove a row or close a dialog, and the
 * second would hit whatever takes its place. Register it for the capture phase.
 */
export function dropRepeatedClick(event: MouseEvent): void {
  const control = event.target instanceof Element ? event.target.closest("button, a") : null;
  if (event.detail < 2 || control === null || control.matches(REPEATABLE)) return;
  event.preventDefault();
  event.stopPropagation();
}

/**
 * Returns false for a moment after a row has appeared or changed its position. Another client can move a row just before
 * the user clicks, so an action that writes without a confirmation must wait for this.
 */
export function useIsSettled(position: number): boolean {
  const [settledPosition, setSettledPosition] = useState<number>();
  useEffect(() => {
    const timer = setTimeout(() => setSettledPosition(position), SETTLE_MS);
    return () => clearTimeout(timer);
  }, [position]);
  return settledPosition === position;
}
