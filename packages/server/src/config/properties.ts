// Java's Properties file syntax, as java.util.Properties.load reads it, with the line each entry begins on.
//
//   file      = { natural line }
//   natural   = blanks ( "#" | "!" ) anything          comment, never continued
//             | blanks key [ separator ] element       an odd number of backslashes at its end continues it on the next line,
//                                                       whose leading blanks are dropped
//   separator = blanks [ "=" | ":" ] blanks             the first one that no backslash precedes
//   escapes   = \t \n \r \f \uXXXX, and a backslash before anything else is dropped
//
// Blanks are space, tab and form feed; lines end with CR, LF or CRLF. Pure: text in, entries out.

export interface PropertyEntry {
  readonly key: string;
  readonly value: string;
  /** The 1-based number of the line on which the key starts. */
  readonly line: number;
}

/** A `\u` is not followed by four hexadecimal digits. Java rejects the entire file in that case. */
export class PropertiesSyntaxError extends Error {
  readonly line: number;

  constructor(line: number) {
    super("a \\u must be followed by four hexadecimal digits");
    this.name = "PropertiesSyntaxError";
    this.line = line;
  }
}

/** Returns the entries in file order, including duplicate keys. Keys and values are trimmed, as in Apache. */
export function parseProperties(text: string): PropertyEntry[] {
  return parseUntrimmedProperties(text).map(({ key, value, line }) => ({ key: key.trim(), value: value.trim(), line }));
}

/** Like `parseProperties`, but keeps the blanks at the end of a value, as Java does. */
export function parseUntrimmedProperties(text: string): PropertyEntry[] {
  return Array.from(logicalLines(text), ({ content, line }) => {
    const { key, value } = splitEntry(content);
    return { key: resolveEscapes(key, line), value: resolveEscapes(value, line), line };
  });
}

/** Removes the entries whose keys match `isUnwanted`. Comments and other entries are preserved. */
export function withoutEntries(text: string, isUnwanted: (key: string) => boolean): string {
  const kept: string[] = [];
  let entry = "";
  for (const line of text.split(/(?<=\n|\r(?!\n))/)) {
    entry += line;
    const isComment = /^[ \t\f]*[#!]/.test(entry);
    if (!isComment && endsWithContinuation(line.replace(/(?<![\r\n])[\r\n]+$/, ""))) continue;
    const key = parseProperties(entry)[0]?.key;
    if (key === undefined || !isUnwanted(key)) kept.push(entry);
    entry = "";
  }
  return kept.join("") + entry;
}

interface LogicalLine {
  readonly content: string;
  readonly line: number;
}

function* logicalLines(text: string): Generator<LogicalLine> {
  const natural = text.replace(/^\uFEFF/, "").split(/\r\n|\r|\n/);
  for (let index = 0; index < natural.length; index++) {
    const line = index + 1;
    let content = withoutLeadingBlanks(natural[index] ?? "");
    if (content === "" || content.startsWith("#") || content.startsWith("!")) continue;
    while (endsWithContinuation(content)) {
      content = content.slice(0, -1);
      // A lone backslash does not continue the line: the next line is parsed normally, and may be a comment.
      if (content === "") break;
      if (index + 1 === natural.length) break;
      index++;
      content += withoutLeadingBlanks(natural[index] ?? "");
    }
    if (content !== "") yield { content, line };
  }
}

function withoutLeadingBlanks(line: string): string {
  return line.replace(/^[ \t\f]+/, "");
}

function endsWithContinuation(line: string): boolean {
  const backslashes = /(?<!\\)\\*$/.exec(line)?.[0].length ?? 0;
  return backslashes % 2 === 1;
}

function splitEntry(content: string): { key: string; value: string } {
  const key = /^(?:\\.|[^\\=: \t\f])*/.exec(content)?.[0] ?? "";
  const value = content.slice(key.length).replace(/^[ \t\f]*[=:]?[ \t\f]*/, "");
  return { key, value };
}

function resolveEscapes(raw: string, line: number): string {
  return raw.replace(/\\(u([0-9a-fA-F]{4})|.|$)/g, (_, escaped: string, hex: string | undefined) => {
    if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16));
    switch (escaped) {
      case "u":
        throw new PropertiesSyntaxError(line);
      case "t":
        return "\t";
      case "n":
        return "\n";
      case "r":
        return "\r";
      case "f":
        return "\f";
      default:
        return escaped;
    }
  });
}
