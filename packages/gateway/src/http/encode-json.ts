/** The amount of text that is collected on the heap before it moves to a buffer. */
const PART_CHARACTERS = 16 << 10;

const isContainer = (value: unknown): value is object => typeof value === "object" && value !== null;

/**
 * Yields the text of `JSON.stringify(value)` in pieces, none of which holds more than one element of an array. A Buffer stands
 * for JSON that is already encoded.
 */
function* piecesOf(value: unknown): Generator<string | Buffer, void, void> {
  if (Buffer.isBuffer(value)) {
    yield value;
  } else if (Array.isArray(value)) {
    yield "[";
    for (const [index, element] of value.entries()) {
      if (index > 0) yield ",";
      yield* piecesOf(element ?? null);
    }
    yield "]";
  } else if (isContainer(value) && Object.values(value).some(isContainer)) {
    let separator = "{";
    for (const [key, member] of Object.entries(value)) {
      if (member === undefined) continue;
      yield `${separator}${JSON.stringify(key)}:`;
      yield* piecesOf(member);
      separator = ",";
    }
    yield "}";
  } else {
    yield JSON.stringify(value);
  }
}

/**
 * Encodes plain data as JSON without building a long string. Clients choose the data, and can make its JSON twelve times as large
 * on the heap: a control character takes six characters, of two bytes each if the text has any character beyond Latin-1.
 *
 * @param value may contain Buffers with JSON that is already encoded and charged
 * @param tryReserve charges a part of a long result, and returns false if there is no space for it
 * @returns a short string, which is not charged; a Buffer, which is; or undefined if there is no space
 */
export function encodeJson(value: unknown, tryReserve: (bytes: number) => boolean): string | Buffer | undefined {
  const parts: Buffer[] = [];
  let text = "";
  const moveText = (): boolean => {
    const part = Buffer.from(text);
    parts.push(part);
    text = "";
    return tryReserve(part.length);
  };
  for (const piece of piecesOf(value)) {
    if (typeof piece === "string") {
      text += piece;
      if (text.length > PART_CHARACTERS && !moveText()) return undefined;
    } else {
      if (!moveText()) return undefined;
      parts.push(piece);
    }
  }
  if (parts.length === 0) return text;
  return moveText() ? Buffer.concat(parts) : undefined;
}
