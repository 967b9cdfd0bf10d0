import { openDialog } from "../components/dialog.tsx";
import { formatCount } from "../components/format.ts";
import { signInStatus } from "../gateway/sign-in.ts";
import { DeleteDialog } from "../node/change-dialogs.tsx";
import { selection } from "./tree-view.tsx";

/** The toolbar for the znodes selected in the tree. */
export function SelectionBar() {
  const paths = [...selection.value];
  if (paths.length === 0) return null;
  const clear = () => {
    selection.value = new Set();
  };
  // Deletion is recursive, so skip znodes that have a selected ancestor.
  const roots = paths.filter(
    (path) => ![...path.matchAll(/\//g)].some(({ index }) => selection.value.has(path.slice(0, index))),
  );
  return (
    <div class="selection-bar">
      <span>{formatCount(paths.length, "node")} selected</span>
      <span class="spacer" />
      {signInStatus.value.isWritable && (
        <button
          type="button"
          class="danger"
          aria-keyshortcuts="Delete"
          onClick={() => openDialog(<DeleteDialog paths={roots} onDeleted={clear} />)}
        >
          Delete
        </button>
      )}
      <button type="button" onClick={clear}>
        Clear
      </button>
    </div>
  );
}
