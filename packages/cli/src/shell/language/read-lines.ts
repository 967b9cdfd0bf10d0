import { addAbortSignal, type Readable } from "node:stream";

/**
 * Yields the lines of a script, and some empty ones, until it ends or `signal` aborts. Only CR and LF end a line.
 * `node:readline` also splits at U+2028 and U+2029, which would cut a path or a value short.
 */
export async function* readLines(input: Readable, signal: AbortSignal): AsyncGenerator<string, void, undefined> {
  let unfinished = "";
  try {
    for await (const chunk of addAbortSignal(signal, input.setEncoding("utf8"))) {
      const lines = `${unfinished}${chunk}`.split(/[\r\n]/);
      unfinished = lines.pop() ?? "";
      yield* lines;
    }
    yield unfinished;
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}
