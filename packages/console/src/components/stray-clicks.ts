/** Keeps a click from reaching a control that has only just moved under the pointer. */
import { useEffect, useState } from "preact/hooks";

/** Longer than a double click, and than a user needs to notice that a list has moved. */
const SETTLE_MS = 700;

/**
 * Makes a double click on any button or link a single click. The first click can remove a row or close a dialog, and the
 * second would hit whatever takes its place. Register it for the capture phase.
 */
export function dropRepeatedClick(event: MouseEvent): void {
  if (event.detail < 2 || !(event.target instanceof Element) || event.target.closest("button, a") === null) return;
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
