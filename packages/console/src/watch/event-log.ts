import type { NodeEvent } from "@vivarium/gateway/responses";
import { formatSize } from "../components/format.ts";
import { readableText } from "../node/payload.ts";

export const MAX_ROWS = 200;
const EXCERPT_CHARACTERS = 200;
const OVERWRITTEN = "value overwritten before it was read";

export interface Row {
  /** The position in the log, from 1. */
  readonly nth: number;
  /** When the browser received the event. */
  readonly atMs: number;
  /** `ready` marks the end of an interruption. */
  readonly type: NodeEvent["type"];
  readonly path: string;
  /** The start of the data. */
  readonly text?: string;
  /** Qualifies `text`, or says why there is none. */
  readonly note?: string;
  /** The transaction that wrote the data which `text` or `note` describes. */
  readonly mzxid?: number;
}

/** The latest events of a watch. It is immutable, so that a paused page can keep an earlier one. */
export interface EventLog {
  /** Newest first. */
  readonly rows: readonly Row[];
  /** The number of changes received, including those that are no longer in `rows`. */
  readonly changes: number;
  /** The number of changes that are no longer in `rows`. */
  readonly dropped: number;
  /** Whether a gap is no longer in `rows`, so that more than `dropped` changes may be missing. */
  readonly hasDroppedGap: boolean;
}

export const EMPTY_LOG: EventLog = { rows: [], changes: 0, dropped: 0, hasDroppedGap: false };

export const isChange = ({ type }: Pick<Row, "type">): boolean => type !== "ready" && type !== "gap";

/** Adds an event to the log. */
export function withEvent(log: EventLog, event: NodeEvent, atMs: number): EventLog {
  const { type, path } = event;
  const row: Row = { nth: (log.rows[0]?.nth ?? 0) + 1, atMs, type, path, ...describe(event) };
  // A multi can write a znode several times with one zxid, and only its last write can be read.
  const zxid = event.zxid ?? row.mzxid;
  const earlier = log.rows.map((old) => {
    if (zxid === undefined || old.mzxid !== zxid || old.path !== path) return old;
    return { nth: old.nth, atMs: old.atMs, type: old.type, path, note: OVERWRITTEN };
  });
  const dropped = earlier.length === MAX_ROWS ? earlier.pop() : undefined;
  return {
    rows: [row, ...earlier],
    changes: log.changes + Number(isChange(row)),
    dropped: log.dropped + Number(dropped !== undefined && isChange(dropped)),
    hasDroppedGap: log.hasDroppedGap || dropped?.type === "gap",
  };
}

/** The gateway reads a znode after its event, so the data belongs to the event only if their zxids are equal. */
function describe(event: NodeEvent): Pick<Row, "text" | "note" | "mzxid"> {
  const { type, zxid, stat } = event;
  if (type === "ready") return { note: "after an interruption; late events have the time of their arrival" };
  if (type === "gap") return { note: "an unknown number of changes is missing here" };
  if (type === "deleted") return {};
  if (stat === undefined) return { note: "value unknown: the node is gone, or you may not read it" };
  const { mzxid, dataLength } = stat;
  if (zxid !== undefined && zxid !== mzxid) return { note: OVERWRITTEN };
  const caveat = zxid === undefined ? "read later, so possibly newer:" : undefined;
  const text = readableText(event);
  if (text) return { mzxid, text: excerptOf(text), ...(caveat && { note: caveat }) };
  const hasData = event.text !== undefined || event.base64 !== undefined;
  const size = `${formatSize(dataLength)}, ${hasData ? "binary or compressed" : "too large to show"}`;
  return { mzxid, note: [caveat, dataLength === 0 ? "no data" : size].filter(Boolean).join(" ") };
}

const excerptOf = (text: string) => (text.length > EXCERPT_CHARACTERS ? `${text.slice(0, EXCERPT_CHARACTERS)}…` : text);
