/** The record of what each client of the `reconnects` workload asked for, sent and was told. All paths are absolute. */
import type { GapEvent, NodeEvent } from "@vivarium/client";
import type { Zxid } from "@vivarium/core/protocol";

/** One operation of a write. A version of -1 matches any version. */
export type Part =
  | { kind: "create"; path: string; data: string; isSequential: boolean; isEphemeral: boolean }
  | { kind: "createIfAbsent"; path: string; data: string }
  | { kind: "setData"; path: string; data: string; version: number }
  | { kind: "check"; path: string; version: number }
  | { kind: "delete" | "deleteSubtree" | "checkAbsent"; path: string };

/** One transmission of a write, as seen on the client's socket. */
export interface Transmission {
  /** The number of the connection, counted per client. */
  readonly connection: number;
  readonly sessionId: bigint;
  readonly xid: number;
  readonly atMs: number;
  /** The last committed zxid when it was sent. */
  readonly committedZxid: Zxid;
  /** The zxid in the reply with this xid, or null until that reply has arrived on this connection. */
  replyZxid: Zxid | null;
}

/** What the caller was told. */
export type Outcome =
  /** `value` of a write has one result per part. */
  | { readonly kind: "succeeded"; readonly value: unknown }
  /** The leader validated the write and rejected it. `index` is the failed part of a multi. */
  | { readonly kind: "rejected"; readonly code: number; readonly index: number }
  /** The call failed for another reason, with or without `mayHaveHappened`. */
  | { readonly kind: "notApplied" | "unknown"; readonly code: number };

/** How a call ended. */
export interface Completion {
  readonly outcome: Outcome;
  readonly sessionId: bigint;
  readonly atMs: number;
  /** The last committed zxid when the call ended. */
  readonly committedZxid: Zxid;
  /** How many calls the client had made when this one ended. */
  readonly callCount: number;
}

interface CallBase {
  /** A unique name, such as "c1.12". */
  readonly name: string;
  /** The last committed zxid when the call was made. */
  readonly committedZxid: Zxid;
  completion: Completion | null;
}

export interface Write extends CallBase {
  readonly kind: "write";
  /** Either the data of a part contains the call's name in angle brackets, or the only part is a delete. */
  readonly parts: readonly Part[];
  readonly isMulti: boolean;
  readonly transmissions: Transmission[];
}

export interface Read extends CallBase {
  readonly kind: "getData" | "sync";
  readonly path: string;
}

export type Call = Write | Read;

export type WatchEntry =
  | NodeEvent
  /** `committedZxid` is the last committed zxid when the gap was delivered. */
  | (GapEvent & { readonly committedZxid: Zxid })
  /** The client completed a call, so the watcher must have all events that the call's result reflects. */
  | { readonly type: "completed"; readonly call: Call };

/** Everything that one persistent watcher received, in order. */
export interface WatchRecord {
  readonly name: string;
  readonly path: string;
  readonly isRecursive: boolean;
  /** The `since` option of `addWatch`. */
  readonly since: Zxid | undefined;
  /** The last committed zxid when `addWatch` succeeded, or null if it has not. */
  addedZxid: Zxid | null;
  readonly entries: WatchEntry[];
}

/** Whether the write was still unanswered when a connection on which it was sent ended. */
export function isInterrupted({ transmissions }: Write): boolean {
  return transmissions.some(({ replyZxid }) => replyZxid === null);
}

/** The text in the data of a write that identifies it, on the wire and in the log. */
export const TAG = /<([\w.]+)>/;

export function describeCall(call: Call): string {
  const request =
    call.kind === "write"
      ? call.parts.map(({ kind, path }) => `${kind} ${path}`).join(", ")
      : `${call.kind} ${call.path}`;
  return `${call.name} (${request})`;
}
