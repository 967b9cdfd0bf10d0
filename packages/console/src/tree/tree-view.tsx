import { useSignalEffect } from "@preact/signals";
import { parentOf } from "@vivarium/core/protocol";
import { ChevronRight } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import { Loading } from "../components/loading.tsx";
import { attempt } from "../components/notices.tsx";
import { VirtualList } from "../components/virtual-list.tsx";
import { identitySignal } from "../gateway/sign-in.ts";
import { currentRoute, goToNode } from "../router.ts";
import { NodeBadge } from "./node-badge.tsx";
import { tree } from "./node-tree.ts";
import type { Row } from "./outline.ts";

/** The paths selected for a bulk action. */
export const selection = identitySignal<ReadonlySet<string>>(new Set());

/** The live tree in the sidebar, with the usual keyboard navigation of a file manager. */
export function TreeView() {
  const [version, setVersion] = useState(0);
  const { path } = currentRoute.value;
  useSignalEffect(() => setVersion(tree.revision.value));
  useEffect(() => void tree.reveal(path), [path]);
  const current = tree.outline.indexOf(path);
  return (
    <div
      id="tree"
      class="tree"
      role="tree"
      aria-label="Nodes"
      aria-multiselectable="true"
      aria-activedescendant={current === -1 ? undefined : `row-${current}`}
      aria-keyshortcuts="t"
      tabIndex={0}
      onKeyDown={(event) => onKey(event, path)}
    >
      <VirtualList
        count={tree.outline.rows}
        current={current}
        chosen={path}
        revision={version}
        onRange={(first, end) => tree.show(pathsBetween(first, end))}
        render={(index) => <TreeRow key={index} index={index} version={version} current={path} />}
      />
    </div>
  );
}

function pathsBetween(first: number, end: number): string[] {
  const paths = Array.from({ length: end - first }, (_, nth) => tree.outline.at(first + nth)?.path);
  return paths.filter((path) => path !== undefined);
}

function TreeRow({ index, current }: { index: number; version: number; current: string }) {
  const row = tree.outline.at(index);
  if (row === undefined) return null;
  const { path, name, depth, isOpen } = row;
  const stat = tree.statOf(path);
  // The Stat also counts the markers, which the tree omits.
  const listedCount = isOpen ? tree.outline.childrenOf(path).length : undefined;
  const isSelected = selection.value.has(path);
  const isLeaf = path !== "/" && stat?.numChildren === 0;
  const classes = [
    "row",
    path === current && "current",
    isSelected && "selected",
    tree.isHighlighted(path) && "highlighted",
  ];
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the enclosing tree has the focus and handles the keyboard
    <div
      id={`row-${index}`}
      tabIndex={-1}
      class={classes.filter(Boolean).join(" ")}
      role="treeitem"
      aria-level={depth + 1}
      aria-expanded={isLeaf ? undefined : isOpen}
      aria-selected={path === current || isSelected}
      style={{ paddingLeft: `${8 + depth * 14}px` }}
      onClick={(event) => onClick(event, path, current)}
      onDblClick={() => toggle(row)}
    >
      <button
        type="button"
        tabIndex={-1}
        aria-label={isOpen ? "Collapse" : "Expand"}
        class={["expander", isLeaf && "none", isOpen && "open"].filter(Boolean).join(" ")}
        data-repeatable
        onDblClick={(event) => event.stopPropagation()}
        onClick={(event) => {
          event.stopPropagation();
          toggle(row);
        }}
      >
        <ChevronRight size={14} aria-hidden="true" />
      </button>
      <span class="name" title={name}>
        {name}
      </span>
      {tree.isLoading(path) ? (
        <Loading>Loading…</Loading>
      ) : (
        stat !== undefined && <NodeBadge stat={stat} numChildren={listedCount ?? stat.numChildren} />
      )}
    </div>
  );
}

function toggle({ path, isOpen }: Row): void {
  if (isOpen) tree.close(path);
  else void attempt(() => tree.open(path));
}

function onClick(event: MouseEvent, path: string, current: string): void {
  if (event.shiftKey) {
    const [from, to] = [tree.outline.indexOf(current), tree.outline.indexOf(path)].sort((a, b) => a - b) as [
      number,
      number,
    ];
    selection.value = new Set([...selection.value, ...pathsBetween(Math.max(1, from), to + 1)]);
  } else if (event.ctrlKey || event.metaKey) {
    toggleSelection(path);
  } else {
    selection.value = new Set();
    goToNode(path);
  }
}

function toggleSelection(path: string): void {
  if (path === "/") return;
  const newSelection = new Set(selection.value);
  if (!newSelection.delete(path)) newSelection.add(path);
  selection.value = newSelection;
}

/** The number of rows that Page Up and Page Down move by. */
const PAGE_ROWS = 20;

function onKey(event: KeyboardEvent, path: string): void {
  const { outline } = tree;
  const index = outline.indexOf(path);
  const row = outline.at(index);
  if (row === undefined || event.ctrlKey || event.metaKey || event.altKey) return;
  const goTo = (to: number) => goToNode(outline.at(Math.min(Math.max(to, 0), outline.rows - 1))?.path ?? path);
  const actions: Record<string, () => void> = {
    ArrowDown: () => goTo(index + 1),
    ArrowUp: () => goTo(index - 1),
    PageDown: () => goTo(index + PAGE_ROWS),
    PageUp: () => goTo(index - PAGE_ROWS),
    Home: () => goTo(0),
    End: () => goTo(outline.rows - 1),
    ArrowRight: () => (row.isOpen ? goTo(index + 1) : toggle(row)),
    ArrowLeft: () => (row.isOpen && path !== "/" ? toggle(row) : goToNode(parentOf(path))),
    Enter: () => toggle(row),
    " ": () => toggleSelection(path),
  };
  const action = actions[event.key];
  if (action === undefined) return;
  event.preventDefault();
  action();
}
