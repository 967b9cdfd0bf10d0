import { useEffect, useMemo, useState } from "preact/hooks";
import { isRefusal } from "../gateway/ask.ts";
import { type Node, readNode } from "../gateway/nodes.ts";
import { tree } from "../tree/node-tree.ts";
import { unpacked } from "./gzip.ts";

export interface ShownNode extends Node {
  /** The decompressed data, if the data is gzip. */
  readonly unpacked: Uint8Array | undefined;
}

/** The minimum pause between reads of a frequently changing znode. */
const PAUSE_MS = 100;

/**
 * Reads a znode and rereads it on every change, one read at a time. `found` is undefined until the first read
 * completes. The component must be keyed by `path`.
 */
export function useNode(path: string): { found: ShownNode | Error | undefined; load: () => void } {
  const [found, setFound] = useState<ShownNode | Error>();
  const load = useMemo(() => {
    let [isReading, isWanted] = [false, false];
    const read = async () => {
      [isReading, isWanted] = [true, false];
      try {
        const node = await readNode(path);
        setFound({ ...node, unpacked: await unpacked(node.data) });
      } catch (error) {
        // Keep the last value during an outage, so that an unsaved edit is not lost.
        setFound((old) => (old === undefined || isRefusal(error, "NONODE", "NOAUTH") ? (error as Error) : old));
      }
      setTimeout(() => {
        isReading = false;
        if (isWanted) void read();
      }, PAUSE_MS);
    };
    return () => {
      isWanted = true;
      if (!isReading) void read();
    };
  }, []);
  useEffect(() => {
    load();
    return tree.listen((event) => event.path === path && load());
  }, []);
  return { found, load };
}
