export interface Word {
  readonly text: string;
  /** The token's offset in the line. */
  readonly start: number;
  /** Whether the token starts with a quote that is not closed. */
  readonly isOpen: boolean;
}

const WORD = /\$'((?:[^'\\]|\\[\s\S])*)'(?=\s|$)|"([^"]*)"|'([^']*)'|([^\s"']\S*)|(["'][\s\S]*)/g;

const ESCAPE = /\\(x[0-9a-fA-F]{1,2}|u[0-9a-fA-F]{1,4}|[\s\S])/g;
const ESCAPED: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r", e: "\x1b", a: "\x07", b: "\b", 0: "\0" };

/**
 * Splits a line into tokens as zkCli does. A token ends at whitespace or, if it starts with a quote, at the matching
 * quote. There are no escapes inside a token, so JSON can be typed unchanged.
 *
 * As an extension, `$'…'` supports bash-style escapes. This lets the user type any character, and lets the shell print
 * any name in a form that can be typed back in.
 */
export function wordsOf(line: string): Word[] {
  return [...line.matchAll(WORD)].map(({ 1: escaped, 2: double, 3: single, 4: plain, 5: open, index }) => ({
    text: escaped === undefined ? (double ?? single ?? plain ?? open?.slice(1) ?? "") : unescaped(escaped),
    start: index,
    isOpen: open !== undefined,
  }));
}

function unescaped(text: string): string {
  return text.replace(ESCAPE, (_, what: string) => {
    const isCode = /^[xu]./.test(what);
    return isCode ? String.fromCharCode(Number.parseInt(what.slice(1), 16)) : (ESCAPED[what] ?? what);
  });
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not reach a terminal
const UNSEEN = /[\x00-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff]/;

/** Quotes and escapes `text` if necessary, so that it parses as one token. */
export function quoted(text: string): string {
  if (/^[^\s"'$-]\S*$/.test(text) && !UNSEEN.test(text)) return text;
  if (UNSEEN.test(text) || text.includes("'")) {
    const inside = text.replace(/['\\]/g, "\\$&").replace(new RegExp(UNSEEN, "g"), escaped);
    return `$'${inside}'`;
  }
  return `'${text}'`;
}

/** Escapes control and invisible characters to prevent terminal escape injection. Keeps newlines and tabs. */
export function visible(text: string): string {
  return UNSEEN.test(text)
    ? text.replace(new RegExp(UNSEEN, "g"), (unit) => (/[\n\t]/.test(unit) ? unit : escaped(unit)))
    : text;
}

/** Like `escapeForTerminal`, but uses JSON escapes, so that valid JSON stays valid. */
export const visibleJson = (text: string): string =>
  text.replace(new RegExp(UNSEEN, "g"), (unit) => visible(unit).replace("\\x", "\\u00"));

function escaped(unit: string): string {
  const code = unit.charCodeAt(0);
  if (unit === "\n") return "\\n";
  if (unit === "\t") return "\\t";
  return code < 0x100 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u${code.toString(16).padStart(4, "0")}`;
}
