import { EventType } from "@vivarium/core/protocol";

/** A change to a watched node. */
export interface NodeEvent {
  /** The kind of change. */
  type: "created" | "deleted" | "dataChanged" | "childrenChanged";
  /** The path of the changed node, relative to the chroot. */
  path: string;
  /** The zxid of the change. Null if unknown: on servers before 3.9, and for some events after a reconnect. */
  zxid: number | null;
}

/** Reports that events may have been missed. Read the watched nodes again. */
export interface GapEvent {
  /** Identifies a gap. */
  type: "gap";
  /** The watched path, relative to the chroot. */
  path: string;
  /** All events up to this zxid were delivered. */
  zxid: number;
  /**
   * The cause: a reconnect after which the events could not be replayed, a renewed session, more than `maxQueuedEvents`
   * unconsumed events, or a `since` option whose events are not available.
   */
  reason: "reconnected" | "newSession" | "overflow" | "unavailable";
}

/** The final event that a listener receives when the client terminates. */
export interface LostEvent {
  /** Identifies a lost watch. */
  type: "lost";
  /** The watched path, relative to the chroot. */
  path: string;
  /** Always null, because no transaction caused the event. */
  zxid: null;
  /** Why the watch ended. */
  reason: "expired" | "authFailed" | "closed";
}

/** An event from a watch, discriminated by `type`. */
export type WatchEvent = NodeEvent | GapEvent;
/**
 * Receives watch events in order, before any later response. If it throws, the error is rethrown as an uncaught
 * exception. The client and other listeners are not affected.
 */
export type WatchListener = (event: WatchEvent | LostEvent) => void;

export function nodeEventType(type: number): NodeEvent["type"] | undefined {
  switch (type) {
    case EventType.NodeCreated:
      return "created";
    case EventType.NodeDeleted:
      return "deleted";
    case EventType.NodeDataChanged:
      return "dataChanged";
    case EventType.NodeChildrenChanged:
      return "childrenChanged";
    default:
      return undefined;
  }
}
