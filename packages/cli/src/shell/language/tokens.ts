import { ShellUsageError } from "./shell-usage-error.ts";
import { ZKCLI_COMMANDS } from "./zkcli-commands.ts";

export interface Token {
  readonly text: string;
  /** The token's offset in the line. */
  readonly start: number;
  /** Whether the token starts with a quote that is not closed. */
  readonly isUnterminated: boolean;
}

/** Only ASCII whitespace separates tokens. A name or a value can contain other spaces, such as U+00A0. */
// regex-exception: the operator types the line.
const TOKEN = /\$'((?:[^'\\]|\\[\s\S])*)'(?=[ \t-\r]|$)|"([^"]*)"|'([^']*)'|([^ \t-\r"'][^ \t-\r]*)|(["'][\s\S]*)/g;

const ESCAPE = /\\(x[0-9a-fA-F]{1,2}(?:\\x[0-9a-fA-F]{1,2})*|u[0-9a-fA-F]{1,4}|[\s\S])/g;
const ESCAPED: Readonly<Record<string, string>> = { n: "\n", t: "\t", r: "\r", e: "\x1b", a: "\x07", b: "\b", 0: "\0" };

/**
 * Splits a line into tokens as zkCli does. A token ends at whitespace or, if it starts with a quote, at the matching
 * quote. There are no escapes inside a token, so JSON can be typed unchanged.
 *
 * As an extension, `$'…'` supports bash-style escapes. This lets the user type any character, and lets the shell print
 * any name in a form that can be typed back in.
 */
export function tokenize(line: string): Token[] {
  return [...line.matchAll(TOKEN)].map(({ 1: escaped, 2: double, 3: single, 4: plain, 5: open, index }) => ({
    text: escaped === undefined ? (double ?? single ?? plain ?? open?.slice(1) ?? "") : unescaped(escaped),
    start: index,
    isUnterminated: open !== undefined,
  }));
}

/**
 * Splits a complete line into a command's name and arguments.
 *
 * @throws ShellUsageError if a quote is not closed, or if text follows it directly. In that case, as in `"/a"/b`,
 *   zkCli's commands see two arguments.
 */
export function splitLine(line: string): string[] {
  const tokens = tokenize(line);
  if (tokens.some(({ isUnterminated }) => isUnterminated)) {
    throw new ShellUsageError(`Unterminated quote; the command was not run: ${line}`);
  }
  const args = tokens.map(({ text }) => text);
  if (!ZKCLI_COMMANDS.has(args[0] ?? "") && tokens.some(({ start }) => /["']/.test(line.charAt(start - 1)))) {
    throw new ShellUsageError(`Quotes must enclose a whole argument; the command was not run: ${line}`);
  }
  // zkCli keeps the quotes around such an argument, so the line has two possible meanings.
  if (tokens.some(({ start, text }) => /["']/.test(line.charAt(start)) && /[\x85\u2028\u2029]/.test(text))) {
    throw new ShellUsageError("A quoted argument contains a Unicode line separator. Escape it, as in $'a\\u2028b'.");
  }
  return args;
}

function unescaped(text: string): string {
  return text.replace(ESCAPE, (_, sequence: string) => {
    if (/^x./.test(sequence)) {
      const bytes = sequence.split("\\").map((byte) => Number.parseInt(byte.slice(1), 16));
      return Buffer.from(bytes).toString();
    }
    const isCode = /^u./.test(sequence);
    return isCode ? String.fromCharCode(Number.parseInt(sequence.slice(1), 16)) : (ESCAPED[sequence] ?? sequence);
  });
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not reach a terminal
const UNPRINTABLE = /[\x00-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069\ufeff]/g;
const isPrintable = (text: string): boolean => text.search(UNPRINTABLE) === -1;

/** Quotes and escapes `text` if necessary, so that it parses as one token. */
export function quoted(text: string): string {
  if (/^[^\s"'$-]\S*$/.test(text) && isPrintable(text)) return text;
  if (!isPrintable(text) || text.includes("'")) {
    const inside = text.replace(/['\\]/g, "\\$&").replace(UNPRINTABLE, escaped);
    return `$'${inside}'`;
  }
  return `'${text}'`;
}

/** Escapes control and invisible characters to prevent terminal escape injection. Keeps newlines and tabs. */
export function escapeForTerminal(text: string): string {
  return text.replace(UNPRINTABLE, (char) => (/[\n\t]/.test(char) ? char : escaped(char)));
}

/** Like `escapeForTerminal`, but uses JSON escapes, so that valid JSON stays valid. */
export const escapeJsonForTerminal = (text: string): string =>
  text.replace(UNPRINTABLE, (char) => escapeForTerminal(char).replace("\\x", "\\u00"));

function escaped(char: string): string {
  const code = char.charCodeAt(0);
  if (char === "\n") return "\\n";
  if (char === "\t") return "\\t";
  return code < 0x80 ? `\\x${code.toString(16).padStart(2, "0")}` : `\\u${code.toString(16).padStart(4, "0")}`;
}
