import { permsText } from "@vivarium/core/protocol";
import { hexDump } from "./hex-dump.ts";
import { err, out, type Printer } from "./printer.ts";
import type { DataForm, RemovedEvent, Result } from "./result.ts";
import { statText } from "./stat-text.ts";

/**
 * The printer for pipes and scripts. It uses the same formats and streams as zkCli. Results that zkCli does not have
 * are printed one per line, with tab-separated columns.
 */
export const plain: Printer = {
  value: ({ value, text }) => out(`${text ?? valueText(value)}\n`),
  node: ({ data, form, stat }) => {
    if (form === "raw") return out(data ?? new Uint8Array());
    const text = dataText(data ?? Buffer.from("null"), form);
    return out(Buffer.concat([text, Buffer.from(`\n${stat === undefined ? "" : statText(stat)}`)]));
  },
  children: ({ names, stat }) => out(`[${names.join(", ")}]\n${stat === undefined ? "" : statText(stat)}`),
  paths: ({ paths }) => out(`[${paths.join(", ")}]\n`),
  path: ({ path }) => out(`${path}\n`),
  created: ({ path }) => err(`Created ${path}\n`),
  stat: ({ stat }) => out(statText(stat)),
  acl: ({ acl, stat }) => {
    const entries = acl.map(({ id, perms }) => `'${id.scheme},'${id.id}\n: ${permsText(perms)}\n`);
    return out(`${entries.join("")}${stat === undefined ? "" : statText(stat)}`);
  },
  table: ({ rows }) => out(rows.map((row) => `${row.join("\t")}\n`).join("")),
  event: ({ event }) => {
    if (event.type === "gap") return err(`Changes of ${event.path} may have been missed: ${event.reason}\n`);
    const [state, type] =
      event.type === "lost" ? [lostStates[event.reason], "None"] : ["SyncConnected", eventNames[event.type]];
    const zxid = event.zxid ?? -1;
    return out(`\nWATCHER::\n\nWatchedEvent state:${state} type:${type} path:${event.path} zxid: ${zxid}\n`);
  },
  piece: ({ text }) => out(text),
  notice: ({ text }) => err(`${text}\n`),
};

const lostStates = { expired: "Expired", authFailed: "AuthFailed", closed: "Closed" };

const eventNames = {
  created: "NodeCreated",
  deleted: "NodeDeleted",
  dataChanged: "NodeDataChanged",
  childrenChanged: "NodeChildrenChanged",
  dataWatchRemoved: "DataWatchRemoved",
  childWatchRemoved: "ChildWatchRemoved",
  persistentWatchRemoved: "PersistentWatchRemoved",
} as const satisfies Record<RemovedEvent["type"] | EventType, string>;
type EventType = Exclude<Extract<Result, { kind: "event" }>["event"]["type"], "gap" | "lost">;

function valueText(value: unknown): string {
  return typeof value === "object" && value !== null ? JSON.stringify(value) : String(value);
}

function dataText(data: Uint8Array, form: DataForm): Uint8Array {
  if (form === "base64") return Buffer.from(Buffer.from(data).toString("base64"));
  return form === "hex" ? Buffer.from(hexDump(data)) : data;
}
