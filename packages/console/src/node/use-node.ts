import { useEffect, useMemo, useState } from "preact/hooks";
import { type Node, readNode } from "../gateway/nodes.ts";
import { hasErrorCode } from "../gateway/request.ts";
import { tree } from "../tree/node-tree.ts";
import { type Payload, unwrapPayload } from "./payload.ts";

export interface ShownNode extends Node {
  readonly payload: Payload;
}

interface NodeState {
  /** The result of the last successful read. */
  readonly lastRead?: ShownNode;
  /** Why the znode cannot be shown. An outage after a successful read does not count, because a banner reports it. */
  readonly error?: Error;
}

/** The minimum pause between reads of a frequently changing znode. */
const PAUSE_MS = 100;
/** The pause before a failed read is repeated. No event reports that the user has regained a permission. */
const RETRY_MS = 3000;

/**
 * Reads a znode and rereads it on every change, one read at a time. `load` resolves once a read that started after
 * the call has ended. The component must be keyed by `path`.
 */
export function useNode(path: string): NodeState & { readonly load: () => Promise<void> } {
  const [state, setState] = useState<NodeState>({});
  const [failure, setFailure] = useState<unknown>();
  const load = useMemo(() => {
    const read = async () => {
      try {
        const node = await readNode(path);
        setState({ lastRead: { ...node, payload: await unwrapPayload(node.data) } });
        setFailure(undefined);
      } catch (error) {
        const isDefinite = hasErrorCode(error, "NONODE", "NOAUTH");
        setState((old) => (old.lastRead === undefined || isDefinite ? { ...old, error: error as Error } : old));
        setFailure(error);
      }
    };
    let idle: Promise<unknown> = Promise.resolve();
    let next: Promise<void> | undefined;
    return () => {
      next ??= idle.then(() => {
        next = undefined;
        const reading = read();
        idle = reading.then(() => new Promise((resolve) => setTimeout(resolve, PAUSE_MS)));
        return reading;
      });
      return next;
    };
  }, []);
  useEffect(() => {
    void load();
    return tree.listen((event) => event.path === path && void load());
  }, []);
  useEffect(() => {
    if (failure === undefined) return undefined;
    const timer = setTimeout(load, RETRY_MS);
    return () => clearTimeout(timer);
  }, [failure]);
  return { ...state, load };
}
