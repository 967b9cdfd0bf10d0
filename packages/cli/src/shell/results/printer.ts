import type { Result } from "./result.ts";

/** A formatted result and the stream to write it to. */
export interface Printed {
  /** The output, including any trailing newline. */
  readonly content: string | Uint8Array;
  /** Results go to standard output. Notices go to standard error, so that they do not end up in a pipe. */
  readonly to: "out" | "err";
}

/** One function for each kind of result. */
export type Printer = { readonly [Kind in Result["kind"]]: (result: Extract<Result, { kind: Kind }>) => Printed };

export const out = (content: string | Uint8Array): Printed => ({ content, to: "out" });
export const err = (content: string): Printed => ({ content, to: "err" });

export function print(printer: Printer, result: Result): Printed {
  return (printer[result.kind] as (result: Result) => Printed)(result);
}
