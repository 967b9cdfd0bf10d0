/** The toolbar for the znodes selected in the tree. */
import { visitor } from "../gateway/visitor.ts";
import { DeleteDialog } from "../node/change-dialogs.tsx";
import { openDialog } from "../parts/dialog.tsx";
import { countText } from "../parts/texts.ts";
import { picked } from "./tree-view.tsx";

export function PickedBar() {
  const paths = [...picked.value];
  if (paths.length === 0) return null;
  const clear = () => {
    picked.value = new Set();
  };
  // Deletion is recursive, so skip znodes that have a selected ancestor.
  const tops = paths.filter(
    (path) => ![...path.matchAll(/\//g)].some(({ index }) => picked.value.has(path.slice(0, index))),
  );
  return (
    <div class="selection-bar">
      <span>{countText(paths.length, "node")} selected</span>
      <span class="spacer" />
      {visitor.value.isWritable && (
        <button
          type="button"
          class="danger"
          aria-keyshortcuts="Delete"
          onClick={() => openDialog(<DeleteDialog paths={tops} onDeleted={clear} />)}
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
