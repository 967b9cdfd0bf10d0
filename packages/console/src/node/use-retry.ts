import { useEffect, useRef } from "preact/hooks";
import { tree } from "../tree/node-tree.ts";

/** Calls `load` when an outage ends or the user changes, if `result` is an error. */
export function useRetry(result: unknown, load: () => Promise<void>): void {
  const retry = useRef<typeof load>(undefined);
  retry.current = result instanceof Error ? load : undefined;
  useEffect(() => tree.listen(({ type }) => type === "gap" && void retry.current?.()), []);
}
