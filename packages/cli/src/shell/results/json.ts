import type { ACL, Stat } from "@vivarium/client";
import { permsText } from "@vivarium/core/protocol";
import { err, out, type Printed, type Printer } from "./printer.ts";
import { hex, sessionText } from "./stat-text.ts";

/**
 * Prints one JSON value per line. Field names follow the ZooKeeper protocol. Values that do not fit in a JavaScript
 * number, such as session IDs, are hexadecimal strings.
 */
export const json: Printer = {
  value: ({ value }) => line(value ?? null),
  node: ({ path, data, stat }) => line({ path, ...dataFields(data), ...statFields(stat) }),
  children: ({ path, names, stat }) => line({ path, children: names, ...statFields(stat) }),
  paths: ({ paths }) => line(paths),
  path: ({ path }) => line({ path }),
  created: ({ path }) => line({ created: path }),
  stat: ({ path, stat }) => line({ path, ...statFields(stat) }),
  acl: ({ path, acl, stat }) => line({ path, acl: acl.map(aclEntry), ...statFields(stat) }),
  table: ({ columns, rows }) =>
    out(
      rows.map((row) => `${JSON.stringify(Object.fromEntries(columns.map((name, at) => [name, row[at]])))}\n`).join(""),
    ),
  event: ({ event }) => line({ event: event.type, ...event, type: undefined }),
  piece: ({ text }) => out(text),
  notice: ({ text }) => err(`${text}\n`),
};

function line(value: unknown): Printed {
  return out(`${JSON.stringify(value, (_, field) => (typeof field === "bigint" ? hex(field) : field))}\n`);
}

/** Returns the data as a string if it is valid UTF-8, and otherwise as base64 with `encoding` set. */
export function dataFields(data: Uint8Array | null): { data: string | null; encoding?: "base64" } {
  if (data === null) return { data: null };
  const text = utf8Text(data);
  return text === undefined ? { data: Buffer.from(data).toString("base64"), encoding: "base64" } : { data: text };
}

/** Creates a lossless UTF-8 decoder: it keeps a byte order mark and throws on invalid bytes. */
export const textDecoder = () => new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

const sharedDecoder = textDecoder();

/** Decodes UTF-8. Returns undefined if the bytes are invalid. */
export function utf8Text(data: Uint8Array): string | undefined {
  try {
    return sharedDecoder.decode(data);
  } catch {
    return undefined;
  }
}

/** Formats an ACL entry, such as "world:anyone:cdrwa". */
export const aclEntry = ({ id, perms }: ACL): string => `${id.scheme}:${id.id}:${permsText(perms)}`;

function statFields(stat: Stat | undefined): { stat?: unknown } {
  return stat === undefined ? {} : { stat: { ...stat, ephemeralOwner: sessionText(stat.ephemeralOwner) } };
}
