const TYPE =
  /^\s*(?:CN|C|L|S|ST|O|OU|T|IP|STREET|DC|DNQUALIFIER|DNQ|SURNAME|GIVENNAME|INITIALS|GENERATION|EMAILADDRESS|EMAIL|UID|SERIALNUMBER|(?:OID\.)?[0-2](?:\.[0-9]{1,9}){1,30})\s*$/i;
/** What may follow a backslash in a value without quotes. */
const ESCAPED = /^(?:[0-9A-F]{2}|[,=+<>#;"\\ ])/i;
const MAX_TYPE_CHARACTERS = 400;

/**
 * Whether `text` is a distinguished name, such as "CN=bob,O=Example", in the grammar of Java's X500Principal (a
 * superset of RFC 2253). The input comes from clients and may be megabytes long. Values are therefore scanned with
 * loops: a regular expression that repeats a group needs stack for each repetition.
 */
export function isDistinguishedName(text: string): boolean {
  if (text.trim() === "") return true;
  let start = 0;
  let isQuoted = false;
  for (let at = 0; at <= text.length; at++) {
    const character = text[at];
    if (character === "\\") at++;
    else if (character === '"') isQuoted = !isQuoted;
    else if (at === text.length || (!isQuoted && (character === "," || character === ";" || character === "+"))) {
      if (!isAttribute(text.slice(start, at))) return false;
      start = at + 1;
    }
  }
  return start > text.length;
}

function isAttribute(pair: string): boolean {
  const equals = pair.indexOf("=");
  if (equals < 0 || equals > MAX_TYPE_CHARACTERS || !TYPE.test(pair.slice(0, equals))) return false;
  const value = pair.slice(equals + 1).trimStart();
  if (value.startsWith('"')) return isQuotedValue(value.trimEnd());
  return value.startsWith("#") ? isHexadecimal(value.slice(1).trimEnd()) : isPlainValue(value);
}

function isQuotedValue(value: string): boolean {
  let at = 1;
  while (at < value.length && value[at] !== '"') at += value[at] === "\\" ? 2 : 1;
  return at === value.length - 1;
}

function isHexadecimal(digits: string): boolean {
  return digits !== "" && digits.length % 2 === 0 && !/[^0-9A-F]/i.test(digits);
}

function isPlainValue(value: string): boolean {
  for (let at = 0; at < value.length; at++) {
    const character = value[at];
    if (character === "<" || character === ">" || character === '"') return false;
    if (character !== "\\") continue;
    at++;
    if (!ESCAPED.test(value.slice(at, at + 2))) return false;
  }
  return true;
}
