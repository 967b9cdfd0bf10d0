/**
 * Lets `JSON.stringify` accept the objects that hold a session ID, which is a bigint.
 *
 * `toJSON` is an own property that is not enumerable, so the objects stay plain: they equal a literal with the same fields, and
 * can be spread and cloned. A class would fail `assert.deepStrictEqual`, which compares prototypes.
 */
import { formatSessionId, type SessionInfo } from "./session-event.ts";

type Fields = Record<string, unknown>;

/** Other fields stay as they are, because a bigint there belongs to the application. */
const ID_FIELDS = ["ephemeralOwner", "sessionId"];

function toJson(this: Fields): Fields {
  const fields = { ...this };
  for (const name of ID_FIELDS) if (typeof fields[name] === "bigint") fields[name] = formatSessionId(fields[name]);
  // JSON omits an error's message, and the certificate in a TLS error can be circular.
  if (fields["error"] instanceof Error) {
    const { name, message, code } = fields["error"] as NodeJS.ErrnoException;
    fields["error"] = { name, message, code };
  }
  return fields;
}

function sessionToJson(this: SessionInfo): Fields {
  return { id: formatSessionId(this.id), lastZxid: this.lastZxid };
}

// A getter is shared by all objects of one shape, whereas a value would take memory in each.
const TO_JSON: PropertyDescriptor = { get: () => toJson, configurable: true };
const SESSION_TO_JSON: PropertyDescriptor = { get: () => sessionToJson, configurable: true };

/** Makes JSON show the object's `ephemeralOwner` or `sessionId` in hexadecimal, as the REST API does. Returns the object. */
export function withJson<T extends object>(value: T): T {
  return Object.defineProperty(value, "toJSON", TO_JSON);
}

/** Like {@link withJson}. It omits the password, with which a reader of a log could take over the session. */
export function withSessionJson(session: SessionInfo): SessionInfo {
  return Object.defineProperty(session, "toJSON", SESSION_TO_JSON);
}
