// Translates the regular expressions and replacement strings of `java.util.regex` to JavaScript.
//
// These patterns decide who a client is, so a translation is either exact or refused. The parser accepts a known subset,
// and everything else is an error, including constructs whose meaning differs between Java releases.
// `tests/interop/java-regex.test.mjs` compares the result with the JDK.

/** A pattern or replacement is invalid in Java, or has no exact translation. The message names the construct. */
export class JavaRegexError extends Error {
  override readonly name = "JavaRegexError";
}

/** A translated pattern. Its groups have the numbers and names that they have in Java. */
export interface JavaRegex {
  /** Searches a text, as `Matcher.find` does. */
  readonly find: RegExp;
  /** Matches only the entire text, as `Matcher.matches` does. */
  readonly whole: RegExp;
  readonly groupCount: number;
  readonly groupNumbers: ReadonlyMap<string, number>;
}

/** @throws JavaRegexError */
export function compileJavaRegex(pattern: string): JavaRegex {
  const parser = new Parser(pattern);
  const source = parser.parse();
  const { groupCount, groupNumbers } = parser;
  // regex-exception: the operator configures the pattern. It matches the names of authenticated peers.
  return { find: new RegExp(source, "v"), whole: new RegExp(`^(?:${source})$`, "v"), groupCount, groupNumbers };
}

/**
 * Returns the equivalent of `Matcher.replaceFirst`, or of `Matcher.replaceAll` with `all`.
 *
 * @throws JavaRegexError for a replacement on which Java would throw when the pattern matches
 */
export function compileJavaReplacement(
  regex: JavaRegex,
  { replacement, all }: { readonly replacement: string; readonly all: boolean },
): (text: string) => string {
  const parts = replacementParts(regex, replacement);
  // regex-exception: the operator configures the pattern.
  const search = new RegExp(regex.find.source, all ? "gv" : "v");
  const expand = (...groups: (string | undefined)[]) =>
    parts.map((part) => (typeof part === "string" ? part : (groups[part] ?? ""))).join("");
  return (text) => text.replace(search, expand);
}

/** Splits a replacement string into literal texts and group numbers. */
function replacementParts({ groupCount, groupNumbers }: JavaRegex, replacement: string): (string | number)[] {
  const tokens = replacement.matchAll(/\\(.)|\$\{(\w+)\}|\$(\d+)|./gs);
  return [...tokens].flatMap(([token, escaped, name, digits]): (string | number)[] => {
    if (escaped !== undefined) return [escaped];
    if (token === "$" || token === "\\") throw new JavaRegexError(`the replacement has an unescaped ${token}`);
    if (name === undefined && digits === undefined) return [token];
    // Java takes as many digits as still name a group. The others are literal text.
    let length = 1;
    while (digits !== undefined && length < digits.length && Number(digits.slice(0, length + 1)) <= groupCount)
      length++;
    const group = name === undefined ? Number(digits?.slice(0, length)) : groupNumbers.get(name);
    if (group === undefined || group > groupCount) {
      throw new JavaRegexError(`the replacement has ${token}, but the pattern has no such group`);
    }
    return [group, digits?.slice(length) ?? ""];
  });
}

const ANY = "[\\u{0}-\\u{10ffff}]";
const LINE_ENDS = "\\n\\r\\x85\\u2028\\u2029";
/** The translation of Java's `$`, which also matches before a final line terminator. */
const END = `(?=(?:\\r\\n|(?!(?<=\\r)\\n)[${LINE_ENDS}])?$)`;

const ANCHORS: ReadonlyMap<string, string> = new Map(
  Object.entries({ "^": "^", $: END, "\\A": "^", "\\Z": END, "\\z": "$" }),
);

const CONTROL_ESCAPES: ReadonlyMap<string, number> = new Map(
  Object.entries({ t: 9, n: 10, r: 13, f: 12, a: 7, e: 27 }),
);

/** The contents of `\d` and the other shorthand classes. The upper-case letter is the complement. */
const SHORTHANDS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    d: "0-9",
    w: "a-zA-Z0-9_",
    s: "\\x09-\\x0d\\x20",
    h: "\\x09\\x20\\xa0\\u1680\\u180e\\u2000-\\u200a\\u202f\\u205f\\u3000",
    v: "\\x0a-\\x0d\\x85\\u2028\\u2029",
  }),
);

/** The contents of `\p{Name}`. Java's POSIX classes hold only ASCII characters. */
const PROPERTIES: ReadonlyMap<string, string> = new Map([
  ...Object.entries({
    Lower: "a-z",
    Upper: "A-Z",
    Alpha: "a-zA-Z",
    Digit: "0-9",
    Alnum: "a-zA-Z0-9",
    XDigit: "0-9a-fA-F",
    ASCII: "\\x00-\\x7f",
    Punct: "\\x21-\\x2f\\x3a-\\x40\\x5b-\\x60\\x7b-\\x7e",
    Graph: "\\x21-\\x7e",
    Print: "\\x20-\\x7e",
    Blank: "\\x09\\x20",
    Cntrl: "\\x00-\\x1f\\x7f",
    Space: "\\x09-\\x0d\\x20",
  }),
  ...["L", "Ll", "Lu", "M", "N", "Nd", "P", "S", "Z"].map((name) => [name, `\\p{${name}}`] as const),
]);

/** Properties that are refused after `(?i)`, because its effect on them depends on the Java release. */
const CASED_PROPERTIES = ["Lower", "Upper", "Ll", "Lu"];

/** A translated part of a pattern. */
interface Fragment {
  readonly source: string;
  readonly canBeEmpty: boolean;
}

/** One character, as a code point, or a set of characters, as a JavaScript class. */
type ClassItem = number | string;

const hex = (codePoint: number): string => `\\u{${codePoint.toString(16)}}`;

function unsupported(construct: string): never {
  throw new JavaRegexError(`${construct} cannot be translated from Java`);
}

/**
 * Replaces each `\Q…\E` section with escaped characters. Java also does this before it parses, so a quantifier after
 * `\E` applies to the last quoted character.
 */
function withoutQuotes(pattern: string): string {
  // regex-exception: the operator configures the pattern.
  return pattern.replace(/\\Q(.*?)(?:\\E|$)|\\./gs, (whole, quoted: string | undefined) =>
    quoted === undefined
      ? whole
      : [...quoted].map((character) => `\\x{${character.codePointAt(0)?.toString(16)}}`).join(""),
  );
}

/** A recursive-descent parser that writes the source of a JavaScript pattern for the `v` flag. */
class Parser {
  groupCount = 0;
  readonly groupNumbers = new Map<string, number>();
  #rest: string;
  #flags = { ignoresCase: false, dotMatchesAll: false };
  #lookbehindDepth = 0;

  constructor(pattern: string) {
    this.#rest = withoutQuotes(pattern);
  }

  parse(): string {
    const { source } = this.#alternatives();
    if (this.#rest !== "") throw new JavaRegexError("a ) has no opening parenthesis");
    return source;
  }

  /** Consumes `token`, which must be anchored with `^`, if the rest of the pattern starts with it. */
  #take(token: RegExp): RegExpExecArray | null {
    const match = token.exec(this.#rest);
    if (match !== null) this.#rest = this.#rest.slice(match[0].length);
    return match;
  }

  #alternatives(): Fragment {
    const branches = [this.#sequence()];
    while (this.#take(/^\|/)) branches.push(this.#sequence());
    return {
      source: branches.map(({ source }) => source).join("|"),
      canBeEmpty: branches.some(({ canBeEmpty }) => canBeEmpty),
    };
  }

  #sequence(): Fragment {
    const terms: Fragment[] = [];
    while (/^[^|)]/.test(this.#rest)) terms.push(this.#term());
    return {
      source: terms.map(({ source }) => source).join(""),
      canBeEmpty: terms.every(({ canBeEmpty }) => canBeEmpty),
    };
  }

  #term(): Fragment {
    const ownGroups = /^\((?!\?)|^\(\?<[a-zA-Z]/.test(this.#rest) ? 1 : 0;
    const groupsBefore = this.groupCount;
    const atom = this.#atom();
    const quantifier = this.#take(/^([?*+]|\{(\d{1,9})(?:,(\d{0,9}))?\})([?+]?)/);
    if (quantifier === null) return atom;
    const [written, kind, min, max, mode] = quantifier;
    if (mode === "+") unsupported(`the possessive quantifier ${written}`);
    if (max && Number(max) < Number(min)) throw new JavaRegexError(`the bounds of ${written} are in the wrong order`);
    // After an empty iteration Java leaves the loop, and JavaScript backtracks.
    if (atom.canBeEmpty) unsupported(`the quantifier ${written} on an expression that can match an empty text`);
    // JavaScript clears inner groups at each iteration, and Java keeps them.
    if (kind !== "?" && this.groupCount > groupsBefore + ownGroups)
      unsupported("a capturing group inside a repeated group");
    const isUnbounded = kind === "*" || kind === "+" || max === "";
    if (isUnbounded && this.#lookbehindDepth > 0) unsupported(`the quantifier ${written} in a lookbehind`);
    return { source: `${atom.source}${written}`, canBeEmpty: kind === "?" || kind === "*" || Number(min) === 0 };
  }

  #atom(): Fragment {
    const anchor = ANCHORS.get(this.#take(/^(?:[$^]|\\[AZz])/)?.[0] ?? "");
    if (anchor !== undefined) return { source: anchor, canBeEmpty: true };
    if (this.#take(/^\(/)) return this.#group();
    if (this.#take(/^\[/)) return { source: this.#characterClass(), canBeEmpty: false };
    if (this.#take(/^\./)) return { source: this.#flags.dotMatchesAll ? ANY : `[^${LINE_ENDS}]`, canBeEmpty: false };
    if (/^[?*+{]/.test(this.#rest))
      throw new JavaRegexError(`${this.#rest[0]} is not a valid quantifier at this position`);
    const item = this.#item();
    return { source: typeof item === "string" ? item : `[${this.#range(item, item)}]`, canBeEmpty: false };
  }

  /** Reads what follows a `(`. Flags last until the end of the group in which they are set. */
  #group(): Fragment {
    const outerFlags = this.#flags;
    const groupsBefore = this.groupCount;
    const lookaround = this.#take(/^\?<?[=!]/)?.[0];
    const flags = lookaround === undefined ? this.#take(/^\?([is]*)(?:-([is]*))?([:)])/) : null;
    if (flags !== null) {
      const [, on = "", off = "", end] = flags;
      const flag = (letter: string, before: boolean) => (before || on.includes(letter)) && !off.includes(letter);
      this.#flags = {
        ignoresCase: flag("i", outerFlags.ignoresCase),
        dotMatchesAll: flag("s", outerFlags.dotMatchesAll),
      };
      if (end === ")") return { source: "", canBeEmpty: true };
    } else if (lookaround === undefined) this.#openCapture();
    const depth = lookaround?.includes("<") ? 1 : 0;
    this.#lookbehindDepth += depth;
    const inner = this.#alternatives();
    this.#lookbehindDepth -= depth;
    this.#flags = outerFlags;
    if (!this.#take(/^\)/)) throw new JavaRegexError("a ( is not closed");
    if (lookaround === undefined) return { ...inner, source: `(${flags === null ? "" : "?:"}${inner.source})` };
    if (this.groupCount > groupsBefore) unsupported("a capturing group in a lookahead or lookbehind");
    return { source: `(${lookaround}${inner.source})`, canBeEmpty: true };
  }

  #openCapture(): void {
    this.groupCount++;
    const name = this.#take(/^\?<([a-zA-Z][a-zA-Z0-9]*)>/)?.[1];
    if (name === undefined) {
      if (this.#rest.startsWith("?")) unsupported(`the group (${this.#rest.slice(0, 2)}`);
      return;
    }
    if (this.groupNumbers.has(name)) throw new JavaRegexError(`two groups have the name ${name}`);
    this.groupNumbers.set(name, this.groupCount);
  }

  /** Reads what follows a `[`. */
  #characterClass(): string {
    const isNegated = this.#take(/^\^/) !== null;
    const operands: string[] = [];
    let union = "";
    // A ] in the first position is a literal.
    for (let isFirst = true; isFirst || !this.#take(/^\]/); isFirst = false) {
      // Java 9 changed the scope of a negation.
      if (isNegated && /^(?:\[|&&)/.test(this.#rest)) unsupported("a negated class with a nested class or &&");
      if (this.#take(/^&&/)) {
        if (union === "" || !this.#take(/^\[/)) unsupported("an && that is not of the form [a-z&&[^b]]");
        operands.push(`[${union}]`);
        union = this.#characterClass();
        if (!/^(?:\]|&&)/.test(this.#rest)) unsupported("an && that is not of the form [a-z&&[^b]]");
      } else union += this.#take(/^\[/) ? this.#characterClass() : this.#classMember();
    }
    if (operands.length > 0) return `[${operands.join("&&")}&&[${union}]]`;
    return `[${isNegated ? "^" : ""}${union}]`;
  }

  #classMember(): string {
    // Before a hyphen, Java reads \v as the vertical tab.
    if (this.#rest.startsWith("\\v-")) unsupported("\\v at the start of a range");
    const first = this.#item();
    if (typeof first === "string") return first;
    const last = this.#take(/^-(?![[\]])/) ? this.#item() : first;
    if (typeof last === "string" || last < first) throw new JavaRegexError("a character class has an invalid range");
    return this.#range(first, last);
  }

  /**
   * Translates a character range, adding the other letter case after `(?i)`. Without `(?u)`, Java ignores the case of
   * ASCII letters only.
   */
  #range(first: number, last: number): string {
    const span = (from: number, to: number) => (from > to ? "" : `${hex(from)}-${hex(to)}`);
    if (!this.#flags.ignoresCase) return span(first, last);
    const lower = span(Math.max(first, 0x41) + 0x20, Math.min(last, 0x5a) + 0x20);
    const upper = span(Math.max(first, 0x61) - 0x20, Math.min(last, 0x7a) - 0x20);
    return `${span(first, last)}${lower}${upper}`;
  }

  #item(): ClassItem {
    if (this.#take(/^\\/)) return this.#escape();
    const codePoint = this.#take(/^./su)?.[0].codePointAt(0);
    if (codePoint === undefined) throw new JavaRegexError("a [ is not closed");
    return codePoint;
  }

  /** Reads what follows a backslash. */
  #escape(): ClassItem {
    const octal = this.#take(/^0(?:[0-3][0-7]{2}|[0-7]{1,2})/);
    if (octal !== null) return Number.parseInt(octal[0], 8);
    const digits = this.#take(/^(?:x[0-9a-fA-F]{2}|x\{[0-9a-fA-F]{1,6}\}|u[0-9a-fA-F]{4})/)?.[0];
    if (digits !== undefined) {
      const codePoint = Number.parseInt(digits.replace(/[xu{}]/g, ""), 16);
      const isCharacter = codePoint < 0xd800 || (codePoint > 0xdfff && codePoint <= 0x10ffff);
      return isCharacter ? codePoint : unsupported(`\\${digits}`);
    }
    const property = this.#take(/^([pP])(?:\{([^}]*)\}|([A-Z]))/);
    if (property !== null) {
      const name = property[2] ?? property[3] ?? "";
      if (this.#flags.ignoresCase && CASED_PROPERTIES.includes(name)) unsupported(`\\${property[0]} after (?i)`);
      return `[${property[1] === "P" ? "^" : ""}${PROPERTIES.get(name) ?? unsupported(`\\${property[0]}`)}]`;
    }
    const escaped = this.#take(/^./su)?.[0];
    if (escaped === undefined) throw new JavaRegexError("the pattern ends with a backslash");
    if (!/[a-zA-Z0-9]/.test(escaped)) return escaped.codePointAt(0) ?? 0;
    const shorthand = SHORTHANDS.get(escaped.toLowerCase());
    if (shorthand !== undefined) return `[${/[A-Z]/.test(escaped) ? "^" : ""}${shorthand}]`;
    // This also rejects backreferences: a reference to an unset group fails in Java, but matches in JavaScript.
    return CONTROL_ESCAPES.get(escaped) ?? unsupported(`\\${escaped}`);
  }
}
