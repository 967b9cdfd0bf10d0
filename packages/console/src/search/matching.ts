import { type Child, childOf } from "../gateway/nodes.ts";
import { isSecret } from "../node/data-formats.ts";
import { readableText } from "../node/payload.ts";

export interface SearchMatch {
  readonly path: string;
  /** The text around a match in the data. */
  readonly excerpt?: string;
}

/** How much text an excerpt shows on each side of the match. */
const CONTEXT_CHARACTERS = 60;

/** Compiles a pattern: `/…/` is a regular expression, and anything else is case-insensitive literal text. */
export function compilePattern(pattern: string): RegExp {
  const literal = /^\/(.+)\/(i?)$/.exec(pattern);
  // regex-exception: the operator types the pattern, and it runs in the browser.
  if (literal?.[1] !== undefined) return new RegExp(literal[1], literal[2]);
  // regex-exception: escaped text has no repetitions.
  return new RegExp(pattern.replace(/[.*+?^${}()|[\]\\]/g, "\\$&"), "i");
}

/** Matches the data of a znode below `top`, or else its relative path. Secrets get no excerpt. */
export function matchNode({ name, ...data }: Child, top: string, expression: RegExp): SearchMatch[] {
  const path = childOf(top, name);
  const text = readableText(data);
  const match = text === undefined ? null : expression.exec(text);
  if (match !== null && text !== undefined) {
    if (isSecret(path)) return [{ path }];
    const [from, to] = [
      Math.max(0, match.index - CONTEXT_CHARACTERS),
      match.index + match[0].length + CONTEXT_CHARACTERS,
    ];
    return [{ path, excerpt: text.slice(from, to).replace(/\s+/g, " ") }];
  }
  return expression.test(name) ? [{ path }] : [];
}
