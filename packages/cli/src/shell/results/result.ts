/** What commands yield. Every printer knows every kind, and none of them knows a command. */
import type { ACL, LostEvent, Stat, WatchEvent } from "@vivarium/client";

/** How the data of a node is shown. */
export type DataForm = "text" | "base64" | "hex" | "raw";

export type Result =
  /** A fact: `value` for programs, `text` for people; without `text` the value is its own text. */
  | { readonly kind: "value"; readonly value: unknown; readonly text?: string }
  | {
      readonly kind: "node";
      readonly path: string;
      readonly data: Uint8Array | null;
      readonly form: DataForm;
      readonly stat?: Stat | undefined;
    }
  /** Names below a node, sorted. */
  | {
      readonly kind: "children";
      readonly path: string;
      readonly names: readonly string[];
      readonly stat?: Stat | undefined;
    }
  | { readonly kind: "paths"; readonly paths: readonly string[] }
  /** One path of many, which come one after the other. */
  | { readonly kind: "path"; readonly path: string }
  | { readonly kind: "created"; readonly path: string }
  | { readonly kind: "stat"; readonly path: string; readonly stat: Stat }
  | { readonly kind: "acl"; readonly path: string; readonly acl: readonly ACL[]; readonly stat?: Stat | undefined }
  | {
      readonly kind: "table";
      readonly columns: readonly string[];
      readonly rows: readonly (readonly Cell[])[];
      /** True: it takes the place of the last one, on a screen that can do that. */
      readonly replaces?: boolean;
    }
  /** Of a watch. `removed`: it will tell no more. */
  | { readonly kind: "event"; readonly event: WatchEvent | LostEvent | RemovedEvent }
  /** A part of a text that is too long for one, with its own line breaks. */
  | { readonly kind: "piece"; readonly text: string }
  /** Something to know that is not what was asked for. */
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
