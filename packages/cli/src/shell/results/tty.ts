import { styleText } from "node:util";
import { permsText } from "@vivarium/core/protocol";
import { formatTable } from "../../table.ts";
import { escapeForTerminal, quoted } from "../language/tokens.ts";
import { hexDump } from "./hex-dump.ts";
import { textDecoder, utf8Text } from "./json.ts";
import { err, out, type Printer } from "./printer.ts";
import type { Result } from "./result.ts";
import { statRows } from "./stat-text.ts";

export interface TtyPrinterOptions {
  readonly useColor: boolean;
  /** Returns the current terminal width, which can change. */
  readonly width: () => number;
}

/** Maximum number of data bytes to show for one node. */
const SHOWN_BYTES = 64 * 1024;
const SHOWN_BINARY_BYTES = 1024;
/** Maximum number of children to show for one node. */
const SHOWN_NAMES = 10_000;

type Style = Parameters<typeof styleText>[0];

/**
 * Creates the printer for terminals, with colors, columns and tables. It escapes control characters in names and data
 * to prevent terminal escape injection. It truncates long data and shows how to get the rest.
 */
export function ttyPrinter({ useColor, width }: TtyPrinterOptions): Printer {
  const styled = (style: Style, text: string): string => (useColor ? styleText(style, text) : text);
  const stat = (result: { stat?: Parameters<typeof statRows>[0] | undefined }): string =>
    result.stat === undefined
      ? ""
      : `${statRows(result.stat)
          .map(([name, value]) => `${styled("dim", `${name} =`)} ${value}\n`)
          .join("")}`;
  const names = (list: readonly string[]): string => {
    const shown = list.slice(0, SHOWN_NAMES).map(quoted);
    const omitted = list.length - shown.length;
    return `${inColumns(shown, width())}${omitted === 0 ? "" : styled("dim", `and ${omitted.toLocaleString("en")} more\n`)}`;
  };
  return {
    value: ({ value, text }) => {
      const shown = text ?? (typeof value === "object" ? JSON.stringify(value, null, 2) : String(value));
      return out(`${escapeForTerminal(shown)}\n`);
    },
    node: (result) => out(`${dataText(result, styled)}\n${stat(result)}`),
    children: (result) => out(`${names(result.names)}${stat(result)}`),
    paths: ({ paths }) => out(names(paths)),
    path: ({ path }) => out(`${quoted(path)}\n`),
    created: ({ path }) => err(`${styled("green", "Created")} ${quoted(path)}\n`),
    stat: (result) => out(stat(result)),
    acl: (result) => {
      const entries = result.acl.map(
        ({ id, perms }) => `${escapeForTerminal(`${id.scheme}:${id.id}`)} ${styled("bold", permsText(perms))}\n`,
      );
      return out(`${entries.join("")}${stat(result)}`);
    },
    table: ({ columns, rows, replaces = false }) => {
      const headers = columns.map((name) => styled("dim", name));
      // Move the cursor up and erase the previous table, which had the same number of rows.
      return out(`${replaces ? `\x1b[${rows.length + 1}A\x1b[J` : ""}${tableText(headers, rows)}`);
    },
    event: ({ event }) => {
      const description =
        event.type === "gap" || event.type === "lost"
          ? `${event.type}: ${event.reason}`
          : eventDescriptions[event.type];
      return out(
        `${styled("cyan", "◆")} ${quoted(event.path)} ${description} ${styled("dim", new Date().toTimeString().slice(0, 8))}\n`,
      );
    },
    piece: ({ text }) => out(escapeForTerminal(text)),
    notice: ({ text }) => err(`${styled("yellow", escapeForTerminal(text))}\n`),
  };
}

const eventDescriptions = {
  created: "was created",
  deleted: "was deleted",
  dataChanged: "has new data",
  childrenChanged: "has changed children",
  dataWatchRemoved: "is no longer watched",
  childWatchRemoved: "is no longer watched for its children",
  persistentWatchRemoved: "is no longer watched",
};

function dataText(
  { data, form, path }: Extract<Result, { kind: "node" }>,
  styled: (style: Style, text: string) => string,
): string {
  if (data === null) return styled("dim", "null");
  if (form === "base64") return Buffer.from(data).toString("base64");
  // Decode all of the data, because truncating it in the middle of a character would make text look binary.
  const text = utf8Text(data);
  const isBinary = form === "hex" || text === undefined || text.includes("\0");
  const maxBytes = isBinary ? SHOWN_BINARY_BYTES : SHOWN_BYTES;
  const start = data.subarray(0, maxBytes);
  const shown = isBinary ? hexDump(start) : escapeForTerminal(textDecoder().decode(start, { stream: true }));
  const omitted = data.length - maxBytes;
  const hint = `… ${omitted.toLocaleString("en")} more bytes; to get all data: vivarium shell HOSTS get --raw ${quoted(path)} > file`;
  return omitted <= 0 ? shown : `${shown}\n${styled("dim", hint)}`;
}

/** Arranges names in columns from top to bottom, like `ls`. */
function inColumns(items: readonly string[], width: number): string {
  if (items.length === 0) return "";
  const widest = items.reduce((maxBytes, item) => Math.max(maxBytes, item.length), 0) + 2;
  const columns = Math.max(1, Math.floor(width / widest));
  const rows = Math.ceil(items.length / columns);
  const lines = Array.from({ length: rows }, (_, row) => {
    const cells = Array.from({ length: columns }, (_, column) => items[column * rows + row] ?? "");
    return cells
      .map((item) => item.padEnd(widest))
      .join("")
      .trimEnd();
  });
  return `${lines.join("\n")}\n`;
}

function tableText(columns: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const colAligns = columns.map((_, at): "left" | "right" =>
    rows.every((row) => typeof row[at] === "number") ? "right" : "left",
  );
  const cells = rows.map((row) =>
    row.map((cell) => (typeof cell === "number" ? cell.toLocaleString("en") : escapeForTerminal(cell))),
  );
  return formatTable([columns, ...cells], colAligns);
}
