/** Asks before the user leaves an unsaved edit, or closes the tab during an operation. */
import { useLayoutEffect } from "preact/hooks";

/** Any navigation discards an edit. An operation runs in a dialog, which lasts until the tab is closed or reloaded. */
type Work = "edit" | "operation";

const unfinished: Record<Work, number> = { edit: 0, operation: 0 };

/** Protects the work of a component while `isUnfinished` is true. */
export function useNavigationGuard(work: Work, isUnfinished: boolean): void {
  useLayoutEffect(() => {
    if (!isUnfinished) return undefined;
    unfinished[work]++;
    return () => {
      unfinished[work]--;
    };
  }, [isUnfinished]);
}

/** Returns true if there is no unsaved edit, or if the user agrees to discard it. */
export const mayDiscardEdits = (): boolean => unfinished.edit === 0 || confirm("Discard your unsaved changes?");

/** Returns the position of the current history entry. A new entry is given `positionIfNew`. */
function historyPosition(positionIfNew: number): number {
  if (typeof history.state !== "number") history.replaceState(positionIfNew, "");
  return history.state as number;
}

export interface NavigationHandlers {
  /** Whether the URL names another page than the one that is shown. */
  readonly leavesPage: () => boolean;
  /** Shows the page that the URL names. */
  readonly navigate: () => void;
}

/**
 * Follows the URL fragment, which every link, shortcut and history button changes. A browser reports that change only
 * afterwards, so a refused navigation is undone by returning to the previous history entry.
 */
export function guardNavigation({ leavesPage, navigate }: NavigationHandlers): void {
  let [position, url] = [historyPosition(0), location.href];
  let shownPosition = position;
  // Unlike hashchange, this event fires before the next navigation can start. A link to the same URL adds no entry.
  addEventListener("popstate", () => {
    position = historyPosition(location.href === url ? position : position + 1);
    url = location.href;
  });
  addEventListener("hashchange", ({ oldURL, newURL }) => {
    if (newURL !== location.href) return;
    if (!leavesPage() || mayDiscardEdits()) {
      shownPosition = position;
      navigate();
    } else if (position === shownPosition) history.replaceState(position, "", oldURL);
    else history.go(shownPosition - position);
  });
  addEventListener("beforeunload", (event) => {
    if (unfinished.edit + unfinished.operation > 0) event.preventDefault();
  });
}
