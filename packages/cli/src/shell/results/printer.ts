/** What printers have in common: a text or bytes for each kind of result, and the stream it belongs to. */
import type { Result } from "./result.ts";

export interface Printed {
  /** With its line breaks. */
  readonly content: string | Uint8Array;
  /** What was asked for goes to "out"; notices do not, so that a pipe gets nothing else. */
  readonly to: "out" | "err";
}

/** One function for each kind of result. */
export type Printer = { readonly [Kind in Result["kind"]]: (result: Extract<Result, { kind: Kind }>) => Printed };

export const out = (content: string | Uint8Array): Printed => ({ content, to: "out" });
export const err = (content: string): Printed => ({ content, to: "err" });

export function print(printer: Printer, result: Result): Printed {
  return (printer[result.kind] as (result: Result) => Printed)(result);
}
