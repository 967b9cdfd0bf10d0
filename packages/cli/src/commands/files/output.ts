import { escapeControls } from "@vivarium/core/base";
import type { Terminal } from "../../terminal.ts";

/**
 * Streams batches to standard output with backpressure. Returns the generator's result, or undefined if the reader
 * closed the pipe.
 */
export async function streamOutput<Item, Result, Text extends string | Uint8Array>(
  items: AsyncGenerator<readonly Item[], Result, undefined>,
  terminal: Terminal,
  textOf: (item: Item) => Text,
): Promise<Result | undefined> {
  for (;;) {
    const next = await items.next();
    if (next.done === true) return next.value;
    const texts = next.value.map(textOf);
    const isText = typeof texts[0] === "string";
    if (await terminal.writeBulk(isText ? texts.join("") : Buffer.concat(texts as Uint8Array[]))) continue;
    await items.return(undefined as Result);
    return undefined;
  }
}

export const jsonLine = (value: unknown): string => `${escapeControls(JSON.stringify(value))}\n`;
