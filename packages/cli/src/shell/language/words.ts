/**
 * A line as words, cut as zkCli cuts it: a word ends at white space, and one that begins with a quote at the next such quote.
 * Nothing is special inside, so JSON can be typed as it is. Beyond zkCli, $'…' knows the escapes of bash: with them any byte
 * can be typed, and a name is shown in the form in which it can be typed again.
 */

export interface Word {
  readonly text: string;
  /** Where it begins in the line. */
  readonly start: number;
  /** True: it begins with a quote that the line does not close. */
  readonly isOpen: boolean;
}

const WORD = /\$'((?:[^'\\]|\\[\s\S])*)'(?=\s|$)|"([^"]*)"|'([^']*)'|([^\s"']\S*)|(["'][\s\S]*)/g;

const ESCAPE = /\\(x[0-9a-fA-F]{1,2}|u[0-9a-fA-F]{1,4}|[\s\S])/g;
const ESCAPED: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r", e: "\x1b", a: "\x07", b: "\b", 0: "\0" };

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

/** The word as it has to be typed: with quotes where it needs them. */
export function quoted(text: string): string {
  if (/^[^\s"'$-]\S*$/.test(text) && !UNSEEN.test(text)) return text;
  if (UNSEEN.test(text) || text.includes("'")) {
    const inside = text.replace(/['\\]/g, "\\$&").replace(new RegExp(UNSEEN, "g"), escaped);
    return `$'${inside}'`;
  }
  return `'${text}'`;
}

/** The text with what a terminal would obey, or not show, written as escapes; line breaks and tabs stay. */
export function visible(text: string): string {
  return UNSEEN.test(text)
    ? text.replace(new RegExp(UNSEEN, "g"), (unit) => (/[\n\t]/.test(unit) ? unit : escaped(unit)))
    : text;
}

/** The same with JSON's escapes, so that JSON stays what it is. */
export const visibleJson = (text: string): string =>
  text.replace(new RegExp(UNSEEN, "g"), (unit) => visible(unit).replace("\\x", "\\u00"));

function escaped(unit: string): string {
  const code = unit.charCodeAt(0);
  if (unit === "\n") return "\\n";
  if (unit === "\t") return "\\t";
  return code < 0x100 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u${code.toString(16).padStart(4, "0")}`;
}
