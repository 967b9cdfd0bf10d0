import type { ComponentChildren, RefObject } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

const ROW_PX = 28;
const MAX_HEIGHT_PX = 10_000_000;
/** Extra rows rendered beyond both edges, so that fast scrolling shows no blank area. */
const OVERSCAN_ROWS = 8;

export interface VirtualListProps {
  readonly count: number;
  readonly render: (index: number) => ComponentChildren;
  /** Called with the range of rendered rows. `end` is exclusive. */
  readonly onRange?: (first: number, end: number) => void;
  /** The index of the selected row, or -1. */
  readonly current: number;
  /**
   * Identifies the selected row. The list scrolls to the row when this changes, but not when only its index changes.
   */
  readonly chosen: string;
  /** A counter that the caller changes when the rows have changed, so that `onRange` is called again. */
  readonly revision: number;
}

/**
 * A virtualized list that renders only the visible rows. Browsers limit element height to about ten million pixels, so
 * the scroll position of a longer list is scaled.
 */
export function VirtualList({ count, render, onRange, current, chosen, revision }: VirtualListProps) {
  const container = useRef<HTMLDivElement>(null);
  const [{ top, height }, setView] = useState({ top: 0, height: 600 });
  const rowsPx = count * ROW_PX;
  const listPx = Math.min(rowsPx, MAX_HEIGHT_PX);
  const ratio = listPx > height ? (rowsPx - height) / (listPx - height) : 1;
  const first = Math.max(0, Math.floor((top * ratio) / ROW_PX) - OVERSCAN_ROWS);
  const end = Math.min(count, Math.ceil((top * ratio + height) / ROW_PX) + OVERSCAN_ROWS);
  useSize(container, (newHeight) => setView((view) => ({ ...view, height: newHeight })));
  useEffect(() => onRange?.(first, end), [first, end, count, revision]);
  useLayoutEffect(() => scrollIntoView(container.current, { current, ratio }), [chosen, current === -1]);
  return (
    <div
      class="rows"
      ref={container}
      onScroll={({ currentTarget: { scrollTop } }) => setView({ top: scrollTop, height })}
    >
      <div class="rows-content" style={{ height: `${listPx}px` }}>
        <div style={{ transform: `translateY(${top + first * ROW_PX - top * ratio}px)` }}>
          {Array.from({ length: end - first }, (_, nth) => render(first + nth))}
        </div>
      </div>
    </div>
  );
}

function useSize(container: RefObject<HTMLDivElement | null>, onHeight: (px: number) => void): void {
  useLayoutEffect(() => {
    if (container.current === null) return undefined;
    const observer = new ResizeObserver(([entry]) => onHeight(entry?.contentRect.height ?? 0));
    observer.observe(container.current);
    return () => observer.disconnect();
  }, []);
}

/** Scrolls by the smallest distance that makes the row visible. */
function scrollIntoView(
  container: HTMLDivElement | null,
  { current, ratio }: { current: number; ratio: number },
): void {
  if (container === null || current < 0) return;
  const [fromPx, untilPx] = [current * ROW_PX, (current + 1) * ROW_PX];
  const topPx = container.scrollTop * ratio;
  if (fromPx < topPx) container.scrollTop = fromPx / ratio;
  else if (untilPx > topPx + container.clientHeight) container.scrollTop = (untilPx - container.clientHeight) / ratio;
}
