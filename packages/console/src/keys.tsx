/** Keyboard shortcuts. Each key activates the element that names it in `aria-keyshortcuts`. */
import { Dialog } from "./parts/dialog.tsx";

const KEYS = {
  "1 … 6": "Switch view",
  t: "Focus the tree",
  "↑ ↓ ← →": "Navigate, collapse and expand",
  Space: "Select a node",
  "/": "Type a path",
  e: "Edit the data; Ctrl-S saves",
  n: "New child",
  m: "Copy, move or rename",
  Delete: "Delete, after a preview",
  h: "History",
  "?": "Show this list",
};

export function pressShortcut(event: KeyboardEvent): void {
  // Use the composed path, because the editor is inside a shadow root.
  const [target] = event.composedPath();
  const isTaken =
    target instanceof Element && target.closest("input, textarea, select, dialog, [contenteditable=true]");
  if (isTaken || event.ctrlKey || event.metaKey || event.altKey) return;
  const meant = document.querySelector<HTMLElement>(`[aria-keyshortcuts="${CSS.escape(event.key)}"]`);
  if (meant === null) return;
  event.preventDefault();
  if (meant.matches("a, button")) meant.click();
  else meant.focus();
}

export function KeysDialog() {
  return (
    <Dialog title="Keyboard shortcuts">
      <dl class="details">
        {Object.entries(KEYS).map(([key, does]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{does}</dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}
