/**
 * Extracts an application's payload from znode data that is compressed, a queue item or a dead letter. The queue formats
 * are defined by `entry-body.ts` and `dead-letters.ts` in the recipes, which need Node.js and cannot be imported here.
 */
import { bytesOf, type EncodedData } from "../gateway/nodes.ts";
import { detectInteger, isText, toText } from "./data-formats.ts";
import { gzip, tryGunzip } from "./gzip.ts";

/** Why an item became a dead letter. */
export interface Failure {
  readonly id: string | undefined;
  readonly attempts: number;
  readonly error: string;
  readonly cause?: string;
  readonly stack?: string;
}

interface Envelope {
  readonly name: "gzip" | "dead letter" | "queue item";
  readonly content: Uint8Array;
  readonly failure?: Failure;
  /** Puts new content into the same envelope. */
  readonly wrap: (content: Uint8Array) => Uint8Array | Promise<Uint8Array>;
}

export interface Payload {
  readonly bytes: Uint8Array;
  /** The envelopes around the bytes, outermost first. */
  readonly envelopes: readonly Envelope[];
}

/** The version and the item opcode of Curator's `ItemSerializer`. A 32-bit length follows them. */
const ITEM_START = [0, 1, 0, 1, 1];
const ITEM_HEADER_BYTES = ITEM_START.length + 4;
const ITEM_END = 2;
const DEAD_LETTER_START = [...new TextEncoder().encode('{"rank":')];
const NEWLINE = 0x0a;

const startsWith = (data: Uint8Array, prefix: readonly number[]) => prefix.every((byte, at) => data[at] === byte);

async function openGzip(data: Uint8Array): Promise<Envelope | undefined> {
  const content = await tryGunzip(data);
  return content && { name: "gzip", content, wrap: gzip };
}

function openQueueItem(data: Uint8Array): Envelope | undefined {
  if (data.length <= ITEM_HEADER_BYTES || !startsWith(data, ITEM_START) || data.at(-1) !== ITEM_END) return undefined;
  const content = data.subarray(ITEM_HEADER_BYTES, -1);
  const sizeBytes = new DataView(data.buffer, data.byteOffset).getUint32(ITEM_START.length);
  return sizeBytes === content.length ? { name: "queue item", content, wrap: wrapQueueItem } : undefined;
}

function wrapQueueItem(content: Uint8Array): Uint8Array {
  const data = Uint8Array.from([...ITEM_START, 0, 0, 0, 0, ...content, ITEM_END]);
  new DataView(data.buffer).setUint32(ITEM_START.length, content.length);
  return data;
}

function openDeadLetter(data: Uint8Array): Envelope | undefined {
  if (!startsWith(data, DEAD_LETTER_START)) return undefined;
  const header = data.subarray(0, data.indexOf(NEWLINE) + 1);
  const failure = parseFailure(toText(header, "text"));
  const wrap = (content: Uint8Array) => Uint8Array.from([...header, ...content]);
  return failure && { name: "dead letter", content: data.subarray(header.length), failure, wrap };
}

/** Parses the header of a dead letter. Other JSON is rejected, because the console would hide its fields. */
function parseFailure(header: string): Failure | undefined {
  try {
    const { rank, id, attempts, error, cause, stack, prefix, ...others } = JSON.parse(header);
    const hasTypes =
      [rank, attempts].every(Number.isInteger) &&
      [id ?? "", prefix, error, cause ?? "", stack ?? ""].every((text) => typeof text === "string");
    if (!hasTypes || Object.keys(others).length > 0) return undefined;
    return { id, attempts, error, ...(cause && { cause }), ...(stack && { stack }) };
  } catch {
    return undefined;
  }
}

/** Removes the envelopes from znode data. Data without a valid envelope is its own payload. */
export async function unwrapPayload(data: Uint8Array | null): Promise<Payload> {
  let bytes = data ?? new Uint8Array();
  const envelopes: Envelope[] = [];
  // A client can compress the whole znode, and a queue's codec can compress the value.
  for (const open of [openGzip, openDeadLetter, openQueueItem, openGzip]) {
    const envelope = await open(bytes);
    if (envelope === undefined) continue;
    envelopes.push(envelope);
    bytes = envelope.content;
  }
  return { bytes, envelopes };
}

/** Returns the znode data for a payload. It is the inverse of {@link unwrapPayload}. */
export async function wrapPayload({ bytes, envelopes }: Payload): Promise<Uint8Array> {
  let data = bytes;
  for (const { wrap } of envelopes.toReversed()) data = await wrap(data);
  return data;
}

/**
 * Returns the text of znode data for searches and excerpts, or undefined if it has none. The text of a dead letter is
 * its payload, id, error and cause. Nothing is decompressed, because a search reads entire subtrees.
 */
export function readableText(encoded: EncodedData): string | undefined {
  const counter = counterText(encoded);
  if (counter !== undefined) return counter;
  const data = mayHaveEnvelope(encoded) ? bytesOf(encoded) : null;
  if (data === null) return encoded.text;
  const letter = openDeadLetter(data);
  const innermost = openQueueItem(letter?.content ?? data) ?? letter;
  if (innermost === undefined) return encoded.text;
  const text = isText(innermost.content) ? toText(innermost.content, "text") : undefined;
  return letter === undefined
    ? text
    : [text, letter.failure?.id, letter.failure?.error, letter.failure?.cause].filter(Boolean).join(" ");
}

/** The length of eight bytes in Base64. */
const MAX_COUNTER_CHARACTERS = 12;

function counterText(encoded: EncodedData): string | undefined {
  const bytes = (encoded.text ?? encoded.base64 ?? "").length <= MAX_COUNTER_CHARACTERS ? bytesOf(encoded) : null;
  const format = bytes && detectInteger(bytes);
  return format ? toText(bytes, format) : undefined;
}

/** Checks only the first bytes, so that a search does not decode every large znode. */
function mayHaveEnvelope({ text, base64 = "" }: EncodedData): boolean {
  const start = text ?? atob(base64.slice(0, 16));
  return [ITEM_START, DEAD_LETTER_START].some((prefix) => start.startsWith(String.fromCharCode(...prefix)));
}
