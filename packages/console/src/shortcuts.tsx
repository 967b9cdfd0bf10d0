/** Keyboard shortcuts. Each key activates the element that names it in `aria-keyshortcuts`. */
import { Dialog } from "./components/dialog.tsx";

const KEYS = {
  "0 … 8": "Switch view",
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

export function handleShortcut(event: KeyboardEvent): void {
  // Use the composed path, because the editor is inside a shadow root.
  const [target] = event.composedPath();
  const isTyping = target instanceof Element && target.closest("input, textarea, select, [contenteditable=true]");
  if (isTyping || document.querySelector("dialog") !== null || event.ctrlKey || event.metaKey || event.altKey) return;
  const element = document.querySelector<HTMLElement>(`[aria-keyshortcuts="${CSS.escape(event.key)}"]`);
  if (element === null) return;
  event.preventDefault();
  if (element.matches("a, button")) element.click();
  else element.focus();
}

export function KeysDialog() {
  return (
    <Dialog title="Keyboard shortcuts">
      <dl class="details">
        {Object.entries(KEYS).map(([key, description]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{description}</dd>
          </div>
        ))}
      </dl>
    </Dialog>
  );
}
