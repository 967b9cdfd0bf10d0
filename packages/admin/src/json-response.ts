import { yieldToEventLoop } from "@vivarium/core/runtime";
import { json } from "./json.ts";

/** The amount serialized per event-loop turn: about a millisecond of work. */
const TURN_CHARACTERS = 64 << 10;

interface JsonResponseOptions {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** Receives an exception from a lazy part of the value after the response has begun. The body is then aborted. */
  readonly onLateException?: (thrown: unknown) => void;
}

/** Creates a JSON response. A short one is sent at once, and a long one is streamed with backpressure. */
export function jsonResponse(value: unknown, options: JsonResponseOptions = {}): Response {
  const { status = 200, headers = {}, onLateException } = options;
  const fragments = json(value);
  const first = nextChunk(fragments);
  const body = first.isLast ? first.text : streamChunks(first.text, reporting(fragments, onLateException));
  return new Response(body, { status, headers: { "content-type": "application/json", ...headers } });
}

function* reporting(
  fragments: Generator<string, void, void>,
  onException: JsonResponseOptions["onLateException"],
): Generator<string, void, void> {
  try {
    yield* fragments;
  } catch (thrown) {
    onException?.(thrown);
    throw thrown;
  }
}

function nextChunk(fragments: Generator<string, void, void>): { text: string; isLast: boolean } {
  let text = "";
  while (text.length < TURN_CHARACTERS) {
    const fragment = fragments.next();
    if (fragment.done) return { text, isLast: true };
    text += fragment.value;
  }
  return { text, isLast: false };
}

function streamChunks(first: string, fragments: Generator<string, void, void>): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder();
  return new ReadableStream({
    start: (controller) => controller.enqueue(encoder.encode(first)),
    async pull(controller) {
      await yieldToEventLoop();
      const { text, isLast } = nextChunk(fragments);
      if (text !== "") controller.enqueue(encoder.encode(text));
      if (isLast) controller.close();
    },
    cancel: () => void fragments.return(),
  });
}
