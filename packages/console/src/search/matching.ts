import { bytesOf, type Child, childOf, type EncodedData, encodeData } from "../gateway/nodes.ts";
import { readableText, unwrapPayload } from "../node/payload.ts";

export interface SearchMatch {
  readonly path: string;
  /** The text around a match in the data. */
  readonly excerpt?: string;
}

/** Why data has no text to search. `gzip` data is damaged, or expands beyond the limit of `tryGunzip`. */
export type Undecodable = "binary" | "gzip";

export interface Query {
  /** The znode at which the search starts. */
  readonly top: string;
  readonly pattern: string;
  readonly inData: boolean;
}

interface Outcome {
  readonly match?: SearchMatch;
  readonly undecodable?: Undecodable;
}

/** How much text an excerpt shows on each side of the match, and of the match itself. */
const CONTEXT_CHARACTERS = 60;
const MATCH_CHARACTERS = 200;

/** Compiles a pattern: `/…/` is a regular expression, and anything else is case-insensitive literal text. */
export function compilePattern(pattern: string): RegExp {
  const literal = /^\/(.+)\/(i?)$/.exec(pattern);
  // regex-exception: the operator types the pattern, and it runs in the browser.
  if (literal?.[1] !== undefined) return new RegExp(literal[1], literal[2]);
  // regex-exception: escaped text has no repetitions.
  return new RegExp(pattern.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"), "i");
}

/**
 * Returns a function that matches the data of a znode, or else its path. The `name` of `top` itself is empty.
 * @throws SyntaxError if the pattern is an invalid regular expression
 */
export function matcherFor({ top, pattern }: Pick<Query, "top" | "pattern">): (node: Child) => Promise<Outcome> {
  const expression = compilePattern(pattern);
  // A word that occurs in `top` would otherwise match every descendant.
  const usesFullPaths = expression.source.includes("/") || !expression.test(top);
  return async ({ name, ...data }) => {
    const path = name === "" ? top : childOf(top, name);
    const { text, ...outcome } = await textOf(data);
    const excerpt = text === undefined ? undefined : excerptOf(text, expression);
    if (excerpt !== undefined) return { ...outcome, match: { path, excerpt } };
    const isMatch =
      // A path such as /a+b/i also has the form of a regular expression.
      path === pattern ||
      (name !== "" && expression.test(name)) ||
      ((name === "" || usesFullPaths) && expression.test(path));
    return isMatch ? { ...outcome, match: { path } } : outcome;
  };
}

/** Returns the text in znode data. A dead letter has text even if its payload is undecodable. */
async function textOf(data: EncodedData): Promise<{ text: string | undefined; undecodable?: Undecodable }> {
  // Gzip data is never valid UTF-8.
  if (data.base64 === undefined) {
    const text = readableText(data);
    return text === undefined && data.text !== undefined ? { text, undecodable: "binary" } : { text };
  }
  const { bytes, envelopes } = await unwrapPayload(bytesOf(data));
  const payload = readableText(envelopes.length === 0 ? data : encodeData(bytes));
  const failures = envelopes.flatMap(({ failure }) => [failure?.id, failure?.error, failure?.cause]);
  const text = [payload, ...failures].filter(Boolean).join(" ") || undefined;
  if (payload !== undefined) return { text };
  return { text, undecodable: bytes[0] === 0x1f && bytes[1] === 0x8b ? "gzip" : "binary" };
}

function excerptOf(text: string, expression: RegExp): string | undefined {
  const match = expression.exec(text);
  if (match === null) return undefined;
  const from = Math.max(0, match.index - CONTEXT_CHARACTERS);
  const to = match.index + Math.min(match[0].length, MATCH_CHARACTERS) + CONTEXT_CHARACTERS;
  // Copy the characters, because a slice would keep the whole text in memory.
  return [...text.slice(from, to)].join("").replace(/\s+/g, " ");
}
