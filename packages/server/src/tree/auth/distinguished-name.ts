const TYPE =
  /^\s*(?:CN|C|L|S|ST|O|OU|T|IP|STREET|DC|DNQUALIFIER|DNQ|SURNAME|GIVENNAME|INITIALS|GENERATION|EMAILADDRESS|EMAIL|UID|SERIALNUMBER|(?:OID\.)?[0-2](?:\.[0-9]{1,9}){1,30})\s*$/i;
const QUOTED = /^"(?:[^"\\]|\\.)*"\s*$/s;
const BYTES = /^#(?:[0-9A-F]{2})+\s*$/i;
const PLAIN = /^(?:[^<>"\\]|\\(?:[0-9A-F]{2}|[,=+<>#;"\\ ]))*$/i;
const MAX_TYPE_CHARACTERS = 400;

/**
 * Whether `text` is a distinguished name, such as "CN=bob,O=Example", in the grammar of Java's X500Principal (a
 * superset of RFC 2253). It runs in linear time, because the input comes from clients and may be long.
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
  if (value.startsWith('"')) return QUOTED.test(value);
  return value.startsWith("#") ? BYTES.test(value) : PLAIN.test(value);
}
