/** Makes text safe to show: without credentials, and without characters that a terminal or a log parser would act on. */

/** Control characters, line and paragraph separators, and the marks that change the direction of text. */
const CONTROL = /[\p{Cc}\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;

const REDACTED = "***";
/** A URL from its `://`. A colon without a port after it starts a password, which extends to the next `@`. */
const URL_IN_TEXT = /:\/\/(?:[^\s/:@[]{0,100}:(?!\d{1,5}\b)[^@\n]{0,200}@)?\S*/g;

/**
 * Writes control characters as `\uXXXX`, including line breaks and tabs. Use it for a value that a client has supplied and
 * that is shown within one line.
 */
export function escapeControls(text: string): string {
  return text.replace(CONTROL, escapeOf);
}

/**
 * Like {@link escapeControls}, but keeps line breaks and tabs. Use it for multi-line output. JSON keeps its meaning.
 */
export function escapeControlsInLines(text: string): string {
  return text.replace(CONTROL, (character) =>
    character === "\n" || character === "\t" ? character : escapeOf(character),
  );
}

function escapeOf(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/**
 * Hides the user information, the query and the fragment of a value that is meant to be one URL. The value need not be a
 * valid URL: a password with an unescaped `/`, `?` or space is hidden too, and so is one in a URL without a scheme.
 *
 * @example
 * redactUrl("https://user:pass@host/path?key=1"); // "https://***@host/path?***"
 */
export function redactUrl(url: string): string {
  const scheme = /^(?:[^:@?#]*:\/\/)?/.exec(url)?.[0] ?? "";
  const rest = url.slice(scheme.length);
  const [at, query] = [rest.lastIndexOf("@"), rest.search(/[?#]/)];
  // A ? or # before the @ is ambiguous: the @ may be part of the query, or the ? part of the password. Hide everything.
  if (query !== -1 && query < at) return scheme + REDACTED;
  const user = at === -1 ? "" : `${REDACTED}@`;
  return scheme + user + (query === -1 ? rest.slice(at + 1) : rest.slice(at + 1, query + 1) + REDACTED);
}

/** Applies {@link redactUrl} to every URL in a message. A URL ends at white space, except within a password. */
export function redactUrlsIn(text: string): string {
  // Leave URLs without @ or ? unchanged, so that a link to a section of the documentation keeps its fragment.
  return text.replace(URL_IN_TEXT, (url) => (/[@?]/.test(url) ? redactUrl(url) : url));
}
