import { setImmediate } from "node:timers/promises";
import { json } from "./json.ts";

/** The amount serialized per event-loop turn: about a millisecond of work. */
const TURN_CHARACTERS = 64 << 10;

/** Creates a JSON response. A short one is sent at once, and a long one is streamed with backpressure. */
export function jsonResponse(
  value: unknown,
  options: { status?: number; headers?: Readonly<Record<string, string>> } = {},
): Response {
  const { status = 200, headers = {} } = options;
  const pieces = json(value);
  const first = nextPart(pieces);
  const body = first.isLast ? first.text : inParts(first.text, pieces);
  return new Response(body, { status, headers: { "content-type": "application/json", ...headers } });
}

function nextPart(pieces: Generator<string, void, void>): { text: string; isLast: boolean } {
  let text = "";
  while (text.length < TURN_CHARACTERS) {
    const piece = pieces.next();
    if (piece.done) return { text, isLast: true };
    text += piece.value;
  }
  return { text, isLast: false };
}

function inParts(first: string, pieces: Generator<string, void, void>): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder();
  return new ReadableStream({
    start: (controller) => controller.enqueue(encoder.encode(first)),
    async pull(controller) {
      await setImmediate();
      const { text, isLast } = nextPart(pieces);
      if (text !== "") controller.enqueue(encoder.encode(text));
      if (isLast) controller.close();
    },
    cancel: () => void pieces.return(),
  });
}
