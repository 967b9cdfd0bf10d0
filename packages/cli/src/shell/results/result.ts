import type { ACL, LostEvent, Stat, WatchEvent } from "@vivarium/client";

/** How the data of a node is shown. */
export type DataForm = "text" | "base64" | "hex" | "raw";

/** The output of a command. Every printer handles every kind of result, so printers do not depend on commands. */
export type Result =
  /** A generic result. The JSON printer uses `value`. The other printers use `text`, or `value` if there is no text. */
  | { readonly kind: "value"; readonly value: unknown; readonly text?: string }
  | {
      readonly kind: "node";
      readonly path: string;
      readonly data: Uint8Array | null;
      readonly form: DataForm;
      readonly stat?: Stat | undefined;
    }
  /** The sorted names of a node's children. */
  | {
      readonly kind: "children";
      readonly path: string;
      readonly names: readonly string[];
      readonly stat?: Stat | undefined;
    }
  | { readonly kind: "paths"; readonly paths: readonly string[] }
  /** One path in a streamed list. */
  | { readonly kind: "path"; readonly path: string }
  | { readonly kind: "created"; readonly path: string }
  | { readonly kind: "stat"; readonly path: string; readonly stat: Stat }
  | { readonly kind: "acl"; readonly path: string; readonly acl: readonly ACL[]; readonly stat?: Stat | undefined }
  | {
      readonly kind: "table";
      readonly columns: readonly string[];
      readonly rows: readonly (readonly Cell[])[];
      /** Whether this table replaces the previous one on a terminal. */
      readonly replaces?: boolean;
    }
  /** A watch event, or a notification that a watch was lost or removed. */
  | { readonly kind: "event"; readonly event: WatchEvent | LostEvent | RemovedEvent }
  /** A chunk of streamed text. It is printed without an added newline. */
  | { readonly kind: "piece"; readonly text: string }
  /** An informational message for standard error. */
  | { readonly kind: "notice"; readonly text: string };

export type Cell = string | number;

export interface RemovedEvent {
  readonly type: "dataWatchRemoved" | "childWatchRemoved" | "persistentWatchRemoved";
  readonly path: string;
  readonly zxid: null;
}

export const value = (value: unknown, text?: string): Result =>
  text === undefined ? { kind: "value", value } : { kind: "value", value, text };
export const notice = (text: string): Result => ({ kind: "notice", text });
